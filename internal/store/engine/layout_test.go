package engine_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// convertToFormat1Layout moves a stopped server's streams from account STATE to STATUS, as in
// data format 1.
func convertToFormat1Layout(t *testing.T, opts engine.Options) (status, state string) {
	t.Helper()
	status, state = filepath.Join(opts.StoreDir, "jetstream", "STATUS", "streams"), filepath.Join(opts.StoreDir, "jetstream", "STATE", "streams")
	streams, err := os.ReadDir(state)
	if err != nil || len(streams) < 4 {
		t.Fatalf("%v in %s: %v", streams, state, err)
	}
	for _, s := range streams {
		if err := os.Rename(filepath.Join(state, s.Name()), filepath.Join(status, s.Name())); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.RemoveAll(filepath.Dir(state)); err != nil {
		t.Fatal(err)
	}
	return status, state
}

// populatedStore returns the options of a stopped server that has stored a conversation, audit
// records and a checkpoint.
func populatedStore(t *testing.T) engine.Options {
	t.Helper()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	publish(t, enginetest.Connect(t, e, natsconf.ComponentDirectory), "$KV.directory.c1", `{"id":"c1"}`)
	for range 2 {
		publish(t, enginetest.Connect(t, e, natsconf.ComponentAudit), "audit.denied", "{}")
	}
	publish(t, enginetest.Connect(t, e, natsconf.ComponentAudit), "audit.admin.kicked", "{}")
	publish(t, enginetest.Connect(t, e, natsconf.ComponentCheckpoints), "marks.node", "{}")
	enginetest.Stop(t, e)
	return opts
}

func wantStartError(t *testing.T, opts engine.Options) error {
	t.Helper()
	e, err := engine.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	if err = e.Start(t.Context()); err == nil {
		enginetest.Stop(t, e)
		t.Fatal("Start succeeded, want an error")
	}
	return err
}

func TestMigrationRejectsStreamInBothAccounts(t *testing.T) {
	t.Parallel()
	opts := populatedStore(t)
	status, state := convertToFormat1Layout(t, opts)
	if err := os.MkdirAll(filepath.Join(state, "MARKS"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := wantStartError(t, opts); !strings.Contains(err.Error(), "stream MARKS exists in both") {
		t.Error(err)
	}
	for _, stream := range []string{"MARKS", "AUDIT", "KV_directory"} {
		if _, err := os.Stat(filepath.Join(status, stream, "meta.inf")); err != nil {
			t.Error(err)
		}
	}
}

func TestClusterRejectsFormat1DataDirectory(t *testing.T) {
	t.Parallel()
	opts := populatedStore(t)
	status, _ := convertToFormat1Layout(t, opts)
	meta := filepath.Join(opts.StoreDir, "jetstream", "SYS", "_js_", "_meta_")
	if err := os.MkdirAll(meta, 0o700); err != nil { // marks the data as a cluster's
		t.Fatal(err)
	}
	opts.Config = clusteredConfig()
	if err := wantStartError(t, opts); !strings.Contains(err.Error(), "a cluster cannot be migrated in place") {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(status, "AUDIT", "meta.inf")); err != nil {
		t.Error(err)
	}
}

// clusterConfig configures a cluster whose other nodes are unreachable.
const clusterConfig = `
server_name: n1
cluster { name: c, listen: "127.0.0.1:-1", routes: ["nats://127.0.0.1:1", "nats://127.0.0.1:2", "nats://127.0.0.1:3"] }
`

func clusteredConfig() []byte {
	return append(engine.DefaultOptions().Config, clusterConfig...)
}

// Adding a cluster block to nats.conf must not silently delete the stored data.
func TestClusterNodeRejectsStandaloneData(t *testing.T) {
	t.Parallel()
	opts := populatedStore(t)
	standalone := opts.Config
	opts.Config = clusteredConfig()
	if err := wantStartError(t, opts); !strings.Contains(err.Error(), "belong to a standalone server") || !strings.Contains(err.Error(), opts.StoreDir) {
		t.Error(err)
	}
	opts.Config = standalone
	e := enginetest.Start(t, opts)
	if ack := publish(t, enginetest.Connect(t, e, natsconf.ComponentAudit), "audit.denied", "{}"); ack.Sequence != 3 {
		t.Errorf("the next record is %d, want 3", ack.Sequence)
	}
}
