package engine_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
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

func TestMigrationToStateAccountKeepsData(t *testing.T) {
	t.Parallel()
	opts := populatedStore(t)
	convertToFormat1Layout(t, opts)
	var log bytes.Buffer
	opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
	e := enginetest.Start(t, opts)
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentStateStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]uint64{"AUDIT": 2, "AUDIT_ADMIN": 1, "MARKS": 1, "KV_directory": 1, "KV_keys": 0, "KV_revocations": 0} {
		s, err := js.Stream(t.Context(), name)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if n := s.CachedInfo().State.Msgs; n != want {
			t.Errorf("%s has %d messages, want %d", name, n, want)
		}
	}
	if ack := publish(t, enginetest.Connect(t, e, natsconf.ComponentAudit), "audit.denied", "{}"); ack.Sequence != 3 {
		t.Errorf("the next record is %d, want 3", ack.Sequence)
	}
	if err := e.Health(); err != nil {
		t.Error(err)
	}
	enginetest.Stop(t, e)
	if !strings.Contains(log.String(), "migrated") || !strings.Contains(log.String(), "from_format=1") {
		t.Errorf("the migration was not logged:\n%s", &log)
	}
	log.Reset()
	enginetest.Stop(t, enginetest.Start(t, opts)) // must not migrate again
	if strings.Contains(log.String(), "migrated") {
		t.Errorf("again:\n%s", &log)
	}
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

// A cluster node started without its nats.conf must not run standalone, because the writes it
// acknowledged would be lost when it rejoins.
//
//test:tier check
func TestStandaloneServerRejectsClusterData(t *testing.T) {
	t.Parallel()
	engines, options := enginetest.StartCluster(t)
	fill(t, engines[0], 3, "c1.engine")
	for behind := true; behind; { // wait until all replicas are current
		info, err := statusStream(t, engines[0]).Info(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		behind = slices.ContainsFunc(info.Cluster.Replicas, func(p *jetstream.PeerInfo) bool { return !p.Current || p.Lag > 0 })
	}
	for _, e := range engines {
		enginetest.Stop(t, e)
	}
	standalone := options[0]
	standalone.Config = nil
	err := wantStartError(t, standalone)
	groups := filepath.Join(standalone.StoreDir, "jetstream", "SYS", "_js_")
	if !strings.Contains(err.Error(), "belong to a cluster") || !strings.Contains(err.Error(), groups) {
		t.Error(err)
	}
	enginetest.StartAll(t, options[:2]) // the data is still intact

	// Follow the error's last-resort advice: run one node standalone on its own replica.
	last := options[2]
	last.Config = nil
	if err := os.Rename(filepath.Join(last.StoreDir, "jetstream", "SYS", "_js_"), filepath.Join(t.TempDir(), "away")); err != nil {
		t.Fatal(err)
	}
	if n := statusState(t, enginetest.Start(t, last)).Subjects["status.c1.engine"]; n != 3 {
		t.Errorf("got %d statuses standalone, want 3", n)
	}
}
