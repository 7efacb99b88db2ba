package latest_test

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

func TestFeedStartsWithoutRunsAndShowsOnlyPermittedOnes(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a-hidden", "a1")
	var available atomic.Bool
	summaries := func(_ context.Context, ids []status.ConversationID, _ bool) ([]catalog.Summary, error) {
		if !available.Load() {
			return nil, status.ErrUnavailable
		}
		waiting := catalog.Summary{Open: []catalog.OpenRun{{ID: "r", State: status.RunWaiting}}, Question: "Go?", ActiveAt: time.Now()}
		return slices.Repeat([]catalog.Summary{waiting}, len(ids)), nil
	}
	w.hub = latest.New(latest.Deps{Conn: w.nc, Stream: w, Directory: w, Summaries: summaries, Logger: slog.New(slog.DiscardHandler)})
	c := w.open("a", 10)
	initial := []string{<-c.events, <-c.events}
	slices.Sort(initial)
	if !slices.Equal(initial, []string{"empty a-hidden", "empty a1"}) {
		t.Fatal(initial)
	}
	c.expect("ready")
	available.Store(true)
	c.expect("changed waiting a1")
	w.publish("a-hidden.error", "plain")
	w.publish("a1.error", "plain")
	c.expect("status a-hidden plain", "status waiting a1 plain")
}

func TestLateSummariesKeepTheInitialOrder(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a3", "a6", "a1", "a5", "a2", "a4")
	stream := signallingStream{w, make(chan struct{})}
	summaries := func(_ context.Context, ids []status.ConversationID, _ bool) ([]catalog.Summary, error) {
		<-stream.read
		return make([]catalog.Summary, len(ids)), nil
	}
	w.hub = latest.New(latest.Deps{Conn: w.nc, Stream: stream, Directory: w, Summaries: summaries, Logger: slog.New(slog.DiscardHandler)})
	w.open("a", 10).expect("empty a1", "empty a2", "empty a3", "empty a4", "empty a5", "empty a6", "ready")
}

// signallingStream closes read when the feed has read its only batch.
type signallingStream struct {
	*fixture
	read chan struct{}
}

func (s signallingStream) LastOf(ctx context.Context, ids []status.ConversationID) ([]history.Message, error) {
	defer close(s.read)
	return s.fixture.LastOf(ctx, ids)
}
