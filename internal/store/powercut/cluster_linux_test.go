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
	g = New(opts)
	t.Cleanup(func() { g.Close(false) })
	testkit.Must(t, g.Inspect())
	testkit.Must(t, g.Check(t.Context(), p))
	return g, lines.String()
}

func replicatedStream() *fakeStream {
	return &fakeStream{state: State{Created: time.Now().Add(-time.Hour), Last: 5, Replicas: []string{"n1", "n2", "n3"}}}
}

func TestSilentReplicasCountAsLostAfterTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts, dir := Options{Stream: replicatedStream(), Clustered: true}, t.TempDir()
		g, _ := checkAlone(t, opts, dir)
		testkit.Must(t, marker{Boot: "earlier"}.write(g.path(markerFile)))
		start := time.Now()
		g, _ = checkAlone(t, opts, dir)
		if waited := time.Since(start); !g.ChangedEpoch() || waited.Truncate(time.Second) != 10*time.Second {
			t.Errorf("new epoch: %t after %v, want one after 10 s", g.ChangedEpoch(), waited)
		}
	})
}

func TestTruncatedReplicatedStreamChangesEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts, dir := Options{Stream: replicatedStream(), Clustered: true}, t.TempDir()
		g, _ := checkAlone(t, opts, dir)
		for seen := uint64(5); seen <= 6; seen++ {
			g.Observe(seen)
			if g, _ = checkAlone(t, opts, dir); g.ChangedEpoch() != (seen > 5) {
				t.Errorf("the node saw sequence %d and the stream ends at 5: new epoch: %t", seen, g.ChangedEpoch())
			}
		}
	})
}

func TestStoppedCopyWarnsOnceAndKeepsEpoch(t *testing.T) {
	const warning = "statuswire new-epoch"
	opts := Options{Stream: replicatedStream()}
	startAndStop := func(dir string) (warned bool) {
		g, log := checkAlone(t, opts, dir)
		if g.ChangedEpoch() {
			t.Errorf("the epoch changed: %s", log)
		}
		g.Close(true)
		return strings.Contains(log, warning)
	}
	original := t.TempDir()
	for range 2 {
		if startAndStop(original) {
			t.Error("warned of the original")
		}
	}
	copied := t.TempDir()
	testkit.Must(t, os.CopyFS(copied, os.DirFS(original)))
	if first, second := startAndStop(copied), startAndStop(copied); !first || second {
		t.Errorf("warned at the copy's first start: %t, at its second: %t", first, second)
	}
}

func TestRestoredNodesBeginOneEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := Options{Stream: replicatedStream(), Clustered: true}
		first := t.TempDir()
		second := t.TempDir()
		testkit.Must(t, MarkRestored(first))
		testkit.Must(t, MarkRestored(second))
		time.Sleep(time.Second)
		start := time.Now()
		if g, _ := checkAlone(t, opts, first); !g.ChangedEpoch() || time.Since(start) > 0 {
			t.Errorf("new epoch: %t after %v, want one without waiting for a majority", g.ChangedEpoch(), time.Since(start))
		}
		for _, dir := range []string{second, first} {
			if g, log := checkAlone(t, opts, dir); g.ChangedEpoch() {
				t.Errorf("the epoch changed again: %s", log)
			}
		}
	})
}

func TestRestoredMarkAppliesOnceToAnyStoreDirectory(t *testing.T) {
	opts := Options{Stream: replicatedStream(), DataDir: t.TempDir(), StoreDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	testkit.Must(t, MarkRestored(opts.DataDir))
	for _, want := range []bool{true, false} {
		g := New(opts)
		testkit.Must(t, g.Inspect())
		testkit.Must(t, g.Check(t.Context(), nil))
		g.Close(true)
		if g.ChangedEpoch() != want {
			t.Errorf("new epoch: %t, want %t", g.ChangedEpoch(), want)
		}
	}
}

// The original may have stored more after the copy was taken, whatever its sync_interval.
func TestCopyOfRunningServerWarnsAndChangesEpoch(t *testing.T) {
	for _, always := range []bool{false, true} {
		opts, original, copied := Options{Stream: replicatedStream(), SyncAlways: always}, t.TempDir(), t.TempDir()
		checkAlone(t, opts, original)
		testkit.Must(t, os.CopyFS(copied, os.DirFS(original)))
		if g, log := checkAlone(t, opts, copied); !g.ChangedEpoch() || !strings.Contains(log, `WARN msg="acknowledged writes may have been lost`) {
			t.Errorf("sync always: %t, new epoch: %t, log: %s", always, g.ChangedEpoch(), log)
		}
	}
}
