//go:build integration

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

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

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

// A cluster node started without its nats.conf must not run standalone, because the writes it
// acknowledged would be lost when it rejoins.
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
