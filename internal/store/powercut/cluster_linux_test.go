package powercut

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// checkAlone starts a guard on a node that hears from no other node.
func checkAlone(t *testing.T, opts Options, dir string) (g *Guard, log string) {
	t.Helper()
	var lines strings.Builder
	opts.DataDir, opts.StoreDir, opts.StreamDir = dir, dir, dir
	opts.Node, opts.Logger = "n1", slog.New(slog.NewTextHandler(&lines, nil))
	p, err := peers.New(nil, peers.Node{Name: opts.Node}, peers.Options{})
	testkit.Must(t, err)
	opts.Linked = func() map[string]time.Time { return nil }
	g = New(opts)
	t.Cleanup(func() { g.Close(false) })
	testkit.Must(t, g.Inspect())
	testkit.Must(t, g.Check(t.Context(), p, nil))
	return g, lines.String()
}

func replicatedStream() *fakeStream {
	return &fakeStream{state: State{Created: time.Now().Add(-time.Hour), Last: 5, Leader: "n1", Replicas: []string{"n1", "n2", "n3"}}}
}

func TestSilentReplicasCountAsLostAfterTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts, dir := Options{Stream: replicatedStream(), Clustered: true}, t.TempDir()
		g, _ := checkAlone(t, opts, dir)
		testkit.Must(t, marker{Boot: "earlier"}.write(g.path(markerFile)))
		start := time.Now()
		g, _ = checkAlone(t, opts, dir)
		if waited := time.Since(start); !g.RecordedLoss() || waited.Truncate(time.Second) != 10*time.Second {
			t.Errorf("loss: %t after %v, want one after 10 s", g.RecordedLoss(), waited)
		}
	})
}

func TestTruncatedReplicatedStreamIsLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts, dir := Options{Stream: replicatedStream(), Clustered: true}, t.TempDir()
		g, _ := checkAlone(t, opts, dir)
		for seen := uint64(5); seen <= 6; seen++ {
			g.Observe(seen)
			if g, _ = checkAlone(t, opts, dir); g.RecordedLoss() != (seen > 5) {
				t.Errorf("the node saw sequence %d and the stream ends at 5: loss: %t", seen, g.RecordedLoss())
			}
		}
	})
}

func TestMovedDirectoryLosesNothing(t *testing.T) {
	opts := Options{Stream: replicatedStream()}
	original := t.TempDir()
	g, _ := checkAlone(t, opts, original)
	g.Close(true)
	moved := t.TempDir()
	testkit.Must(t, os.CopyFS(moved, os.DirFS(original)))
	if g, log := checkAlone(t, opts, moved); g.RecordedLoss() || log != "" {
		t.Errorf("loss: %t, log: %s", g.RecordedLoss(), log)
	}
}

// The setting that counts is that of the run that was cut.
func TestPowerCutLosesOnlyWhatWasAcknowledgedBeforeSync(t *testing.T) {
	for _, synced := range []bool{false, true} {
		stream := replicatedStream()
		dir := t.TempDir()
		g, _ := checkAlone(t, Options{Stream: stream, SyncsBeforeReply: synced}, dir)
		epoch := stream.state.epoch()
		g.Observe(6) // a viewer is ahead of the disk
		m, err := readMarker(g.path(markerFile))
		testkit.Must(t, err)
		m.Boot = "earlier"
		testkit.Must(t, m.write(g.path(markerFile)))
		g, _ = checkAlone(t, Options{Stream: stream, SyncsBeforeReply: !synced}, dir)
		if starts := stream.state.starts(); g.RecordedLoss() == synced || !starts.Accepts(epoch, 5) || starts.AcceptsKept(epoch, 6) {
			t.Errorf("synced: %t, loss: %t, starts: %s", synced, g.RecordedLoss(), starts)
		}
	}
}

// The original may have stored more after the copy was taken, whatever its sync_interval.
func TestCopyOfRunningServerWarnsOfLoss(t *testing.T) {
	for _, always := range []bool{false, true} {
		opts, original, copied := Options{Stream: replicatedStream(), SyncAlways: always}, t.TempDir(), t.TempDir()
		checkAlone(t, opts, original)
		testkit.Must(t, os.CopyFS(copied, os.DirFS(original)))
		if g, log := checkAlone(t, opts, copied); !g.RecordedLoss() || !strings.Contains(log, `WARN msg="acknowledged writes may have been lost`) {
			t.Errorf("sync always: %t, loss: %t, log: %s", always, g.RecordedLoss(), log)
		}
	}
}
