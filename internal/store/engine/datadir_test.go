//go:build integration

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

// nats-server removes an account's directory with its last stream. If that overlapped the creation
// of the next stream, as in a restore, a replica would fail and the cluster would delete the stream.
func TestLastStreamOfAccountCanBeRecreatedAtOnce(t *testing.T) {
	t.Parallel()
	options := enginetest.Cluster(t, 1)
	engines := enginetest.StartAll(t, options)
	js, err := jetstream.New(enginetest.Connect(t, engines[0], natsconf.ComponentBackup), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	creator, err := jetstream.New(enginetest.Connect(t, engines[0], natsconf.ComponentStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	stream, err := js.Stream(t.Context(), engine.StreamStatus)
	testkit.Must(t, err)
	config := stream.CachedInfo().Config
	for range 3 {
		testkit.Must(t, js.DeleteStream(t.Context(), engine.StreamStatus))
		stream, err = creator.CreateStream(t.Context(), config)
		testkit.Must(t, err)
		testkit.Eventually(t, "both followers are current", func() bool {
			info, err := stream.Info(t.Context())
			testkit.Must(t, err)
			followers := info.Cluster.Replicas
			return len(followers) == 2 && followers[0].Current && followers[1].Current
		})
		for _, o := range options[:3] {
			testkit.Eventually(t, "the stream's files are in "+o.StoreDir, func() bool {
				_, err := os.Stat(filepath.Join(o.StoreDir, "jetstream", natsconf.AccountStatus, "streams", engine.StreamStatus, "meta.inf"))
				return err == nil
			})
		}
	}
	if left, err := os.ReadDir(options[3].StoreDir); err != nil || len(left) > 0 {
		t.Errorf("the edge's store directory has %v, want it empty: %v", left, err)
	}
}
