package engine_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// If the account's directory were removed with its last stream, a restore that creates the new
// stream at the same time would fail with "error creating store for stream".
func TestAccountDirectorySurvivesDeletingLastStream(t *testing.T) {
	t.Parallel()
	options := enginetest.Cluster(t, 1)
	engines := enginetest.StartAll(t, options)
	js, err := jetstream.New(enginetest.Connect(t, engines[0], natsconf.ComponentBackup), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if err := js.DeleteStream(t.Context(), engine.StreamStatus); err != nil {
		t.Fatal(err)
	}
	for _, o := range options[:3] {
		streams := filepath.Join(o.StoreDir, "jetstream", natsconf.AccountStatus, "streams")
		testkit.Eventually(t, streams+" is empty", func() bool {
			left, err := os.ReadDir(streams)
			return err == nil && len(left) == 0
		})
	}
	for i, o := range options[:3] {
		enginetest.Stop(t, engines[i])
		_, err := os.Stat(filepath.Join(o.StoreDir, "jetstream", natsconf.AccountStatus, "streams"))
		testkit.Must(t, err)
	}
	if left, err := os.ReadDir(options[3].StoreDir); err != nil || len(left) > 0 {
		t.Errorf("the edge's store directory has %v, want it empty: %v", left, err)
	}
}
