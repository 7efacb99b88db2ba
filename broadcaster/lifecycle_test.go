package broadcaster_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestStopProcessesReceivedStatuses(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	js, err := jetstream.New(h.service(t), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	var futures []jetstream.PubAckFuture
	for i := range 2000 {
		f, err := js.PublishAsync("status.c1.engine", fmt.Appendf(nil, `{"text":"%d"}`, i), jetstream.WithStallWait(10*time.Second))
		testkit.Must(t, err)
		futures = append(futures, f)
	}
	testkit.Must(t, h.broadcaster.Stop(waitContext(t)))
	stats := h.broadcaster.Stats()
	if stats.Received != stats.Forwarded || stats.Dropped != 0 {
		t.Errorf("received %d, forwarded %d, dropped %d", stats.Received, stats.Forwarded, stats.Dropped)
	}
	// Every forwarded status is acknowledged. The others were never received.
	stored := map[string]bool{}
	testkit.Eventually(t, "all forwarded statuses are stored", func() bool { return h.storedCount(t) == stats.Forwarded })
	listener, err := h.operator(t).JetStream(nats.MaxWait(testkit.WaitLimit))
	testkit.Must(t, err)
	for seq := uint64(1); seq <= stats.Forwarded; seq++ {
		m, err := listener.GetMsg("STATUS", seq)
		testkit.Must(t, err)
		stored[string(m.Data)] = true
	}
	if uint64(len(stored)) != stats.Forwarded {
		t.Errorf("%d different statuses are stored, want %d", len(stored), stats.Forwarded)
	}
	acked := uint64(0)
	for _, f := range futures {
		select {
		case ack := <-f.Ok():
			acked++
			if ack.Sequence > stats.Forwarded {
				t.Errorf("acknowledged but not stored: %d", ack.Sequence)
			}
		case <-f.Err():
		case <-time.After(10 * time.Second):
			t.Fatal("status was neither acknowledged nor rejected")
		}
	}
	if acked != stats.Forwarded {
		t.Errorf("%d acknowledged, %d forwarded", acked, stats.Forwarded)
	}
}

// storedCount returns the number of statuses in the stream.
func (h *fixture) storedCount(t testing.TB) uint64 {
	t.Helper()
	js, err := jetstream.New(h.operator(t), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	s, err := js.Stream(waitContext(t), engine.StreamStatus)
	testkit.Must(t, err)
	return s.CachedInfo().State.Msgs
}

func TestStopAndStartInAnyOrder(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	nc, err := h.engine.Connect(natsconf.ComponentBroadcaster)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	t.Run("stop without start", func(t *testing.T) {
		b, err := broadcaster.New(nc, h.engine.Node(), h.dir, broadcaster.Options{})
		testkit.Must(t, err)
		testkit.Must(t, b.Stop(waitContext(t)))
		testkit.Must(t, b.Stop(waitContext(t)))
		if err := b.Start(waitContext(t)); err == nil {
			t.Error("started after Stop")
		}
	})
	t.Run("start twice, stop twice", func(t *testing.T) {
		b, err := broadcaster.New(nc, h.engine.Node(), h.dir, broadcaster.Options{})
		testkit.Must(t, err)
		testkit.Must(t, b.Start(waitContext(t)))
		if err := b.Start(waitContext(t)); err == nil {
			t.Error("started twice")
		}
		testkit.Must(t, b.Stop(waitContext(t)))
		testkit.Must(t, b.Stop(waitContext(t)))
	})
	t.Run("stop when the connection is closed", func(t *testing.T) {
		nc, err := h.engine.Connect(natsconf.ComponentBroadcaster)
		testkit.Must(t, err)
		b, err := broadcaster.New(nc, h.engine.Node(), h.dir, broadcaster.Options{})
		testkit.Must(t, err)
		testkit.Must(t, b.Start(waitContext(t)))
		nc.Close()
		if err := b.Stop(waitContext(t)); err == nil {
			t.Error("Stop succeeded, want an error")
		}
	})
	t.Run("start with a closed connection", func(t *testing.T) {
		nc, err := h.engine.Connect(natsconf.ComponentBroadcaster)
		testkit.Must(t, err)
		nc.Close()
		b, err := broadcaster.New(nc, h.engine.Node(), h.dir, broadcaster.Options{})
		testkit.Must(t, err)
		if err := b.Start(waitContext(t)); err == nil {
			t.Error("started")
		}
		testkit.Must(t, b.Stop(waitContext(t)))
	})
}

func TestStopReturnsAtContextDeadline(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	entered := make(chan struct{}, 1000)
	h.dir.mu.Lock()
	h.dir.beforeLookup = func(ctx context.Context, _ status.ConversationID) {
		entered <- struct{}{}
		<-ctx.Done()
	}
	h.dir.mu.Unlock()
	nc := h.service(t)
	for range 10 {
		testkit.Must(t, nc.Publish("status.c1.engine", []byte(`{"text":"hi"}`)))
	}
	testkit.Must(t, nc.Flush())
	<-entered
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := h.broadcaster.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want context.DeadlineExceeded", err)
	}
}

func TestValidateRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	_, err := broadcaster.New(nil, "n1", nil, broadcaster.Options{Workers: -1, QueueLength: -2, MaxPendingBytes: -3})
	for _, want := range []string{"workers is -1", "queue length is -2", "max pending bytes is -3"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want it to contain %q", err, want)
		}
	}
	testkit.Must(t, broadcaster.DefaultOptions().Validate())
	_, err = broadcaster.NewPublisher(nil, broadcaster.PublisherOptions{})
	if err == nil {
		t.Error("NewPublisher accepted a nil connection")
	}
	err = broadcaster.PublisherOptions{Timeout: 2 * time.Minute, RetryWait: -1, MaxInFlight: -1}.Validate()
	for _, want := range []string{"at most 1m30s", "retry wait is -1ns", "max in flight is -1"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want it to contain %q", err, want)
		}
	}
	testkit.Must(t, broadcaster.DefaultPublisherOptions().Validate())
}

// The broadcaster is restarted repeatedly while services publish. Every status must be stored
// exactly once.
func TestPublishersSurviveBroadcasterRestarts(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	nc, err := h.engine.Connect(natsconf.ComponentBroadcaster)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	p, err := broadcaster.NewPublisher(h.service(t), broadcaster.PublisherOptions{AttemptTimeout: 300 * time.Millisecond, RetryWait: 5 * time.Millisecond})
	testkit.Must(t, err)

	const publishers, perPublisher = 4, 100
	var publishing sync.WaitGroup
	var published, restarts atomic.Uint64
	for i := range publishers {
		publishing.Go(func() {
			for n := 0; n < perPublisher || restarts.Load() < 5; n++ {
				published.Add(1)
				_, err := p.Publish(t.Context(), "c1", status.Message{Category: "engine", Text: fmt.Sprint(i, "/", n)})
				if err != nil {
					t.Errorf("%d/%d: %v", i, n, err)
				}
			}
		})
	}
	batch := make([]broadcaster.Outgoing, 1000)
	for n := range batch {
		batch[n] = broadcaster.Outgoing{Conversation: "c2", Message: status.Message{Category: "tool", Text: fmt.Sprint(n)}}
	}
	publishing.Go(func() {
		if _, err := p.PublishBatch(t.Context(), batch); err != nil {
			t.Error(err)
		}
	})
	done := make(chan struct{})
	go func() { publishing.Wait(); close(done) }()

	finished := func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	}
	current := h.broadcaster
	for ; ; restarts.Add(1) {
		testkit.Eventually(t, "the broadcaster has received some statuses", func() bool { return finished() || current.Stats().Received > 50 })
		if finished() {
			testkit.Must(t, current.Stop(waitContext(t)))
			if n, want := h.storedCount(t), published.Load()+uint64(len(batch)); n != want {
				t.Errorf("%d statuses are stored after %d restarts, want %d", n, restarts.Load(), want)
			}
			return
		}
		testkit.Must(t, current.Stop(waitContext(t)))
		current, err = broadcaster.New(nc, h.engine.Node(), h.dir, broadcaster.Options{Logger: slog.New(slog.DiscardHandler)})
		testkit.Must(t, err)
		testkit.Must(t, current.Start(t.Context()))
	}
}
