package intake_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/intake"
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
	testkit.Must(t, h.intake.Stop(waitContext(t)))
	stats := h.intake.Stats()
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
		b, err := intake.New(nc, h.engine.Node(), complete(intake.Deps{}, h.dir), intake.Options{})
		testkit.Must(t, err)
		testkit.Must(t, b.Stop(waitContext(t)))
		testkit.Must(t, b.Stop(waitContext(t)))
		if err := b.Start(waitContext(t)); err == nil {
			t.Error("started after Stop")
		}
	})
	t.Run("start twice, stop twice", func(t *testing.T) {
		b, err := intake.New(nc, h.engine.Node(), complete(intake.Deps{}, h.dir), intake.Options{})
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
		b, err := intake.New(nc, h.engine.Node(), complete(intake.Deps{}, h.dir), intake.Options{})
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
		b, err := intake.New(nc, h.engine.Node(), complete(intake.Deps{}, h.dir), intake.Options{})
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
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	<-entered
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := h.intake.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want context.DeadlineExceeded", err)
	}
}

func TestValidateRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	_, err := intake.New(nil, "n1", intake.Deps{}, intake.Options{Workers: -1, QueueLength: -2, MaxPendingBytes: -3})
	for _, want := range []string{"a dependency is nil", "workers is -1", "queue length is -2", "max pending bytes is -3"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want it to contain %q", err, want)
		}
	}
	testkit.Must(t, intake.DefaultOptions().Validate())
}
