package powercut

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// fakeStream injects faults that test/e2e/powercut_linux_test.go cannot time on a real server.
type fakeStream struct {
	state   State
	syncErr error
}

func (f *fakeStream) Local() (State, bool)                   { return f.state, true }
func (f *fakeStream) Current(context.Context) (State, error) { return f.state, nil }
func (f *fakeStream) SyncStore() error                       { return f.syncErr }

func (f *fakeStream) Annotate(_ context.Context, _ string, metadata map[string]string) error {
	merged := map[string]string{}
	maps.Copy(merged, f.state.Metadata)
	maps.Copy(merged, metadata)
	f.state.Metadata = merged
	return nil
}

// newStore returns a stream of five statuses and a function that starts a server on it.
func newStore(t *testing.T) (*fakeStream, func() (*Guard, error)) {
	stream, dir := &fakeStream{state: State{Created: time.Now().Add(-time.Hour), Last: 5}}, t.TempDir()
	return stream, func() (*Guard, error) {
		g := New(Options{Stream: stream, DataDir: dir, StoreDir: dir, StreamDir: dir, Logger: slog.New(slog.DiscardHandler)})
		t.Cleanup(func() { g.Close(false) })
		testkit.Must(t, g.Inspect())
		return g, g.Check(t.Context(), nil, nil)
	}
}

func TestLossIsDetectedAgainAfterFailedStart(t *testing.T) {
	stream, start := newStore(t)
	g, err := start()
	testkit.Must(t, err)
	g.Observe(6)
	synced := stream.state.Metadata
	stream.syncErr = errors.New("disk failure")
	if g, err = start(); err == nil {
		t.Fatal("started with an epoch that is not on disk")
	}
	stream.syncErr, stream.state.Metadata = nil, synced
	g.Close(true)
	if g, err = start(); err != nil || !g.RecordedLoss() {
		t.Fatalf("the next start recorded no loss: %v", err)
	}
}

func TestRevertedEpochIsReapplied(t *testing.T) {
	stream, start := newStore(t)
	g, err := start()
	testkit.Must(t, err)
	old := stream.state.epoch()
	oldMetadata := stream.state.Metadata
	g.Observe(6)
	testkit.Must(t, g.Recheck(t.Context()))
	want := stream.state.epoch()
	stream.state.Metadata = oldMetadata
	g.sample(t.Context())
	if got := stream.state.epoch(); got != want || got == old {
		t.Errorf("the epoch went from %s to %s to %s", old, want, got)
	}
}

func TestRestartWithinProcessKeepsEpochOfCompleteStream(t *testing.T) {
	stream, start := newStore(t)
	g, err := start()
	testkit.Must(t, err)
	want := stream.state.epoch()
	testkit.Must(t, g.Recheck(t.Context()))
	if got := stream.state.epoch(); got != want || g.RecordedLoss() {
		t.Errorf("the epoch went from %s to %s; loss: %t", want, got, g.RecordedLoss())
	}
}

func TestTruncatedWatermarkFileDoesNotCrash(t *testing.T) {
	_, start := newStore(t)
	g, err := start()
	testkit.Must(t, err)
	testkit.Must(t, os.Truncate(g.path(watermarkFile), 0))
	g.Observe(6)
	g.Observe(7)
}

func BenchmarkWatermarkRaise(b *testing.B) {
	var w watermark
	testkit.Must(b, w.open(b.TempDir()+"/witness"))
	defer w.close()
	for sequence := uint64(1); b.Loop(); sequence++ {
		w.raise(sequence)
	}
}
