package broadcaster_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestPublisherRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	_, err := broadcaster.NewPublisher(nil, broadcaster.PublisherOptions{})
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

// Each attempt is acknowledged only after it has timed out.
func TestPublisherAcceptsLateAcknowledgements(t *testing.T) {
	t.Parallel()
	start := func(t *testing.T) *broadcaster.Publisher {
		t.Parallel()
		nc := enginetest.ConnectWithoutStream(t)
		var previous *nats.Msg
		_, err := nc.Subscribe("status.>", func(m *nats.Msg) {
			if previous != nil {
				_ = previous.Respond(ackOf(7))
			}
			previous = m
		})
		testkit.Must(t, err)
		p, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{AttemptTimeout: 20 * time.Millisecond, RetryWait: time.Millisecond, MaxInFlight: 1})
		testkit.Must(t, err)
		return p
	}
	message := status.Message{Category: "engine", Text: "hi"}
	t.Run("single", func(t *testing.T) {
		if ack, err := start(t).Publish(t.Context(), "c1", message); err != nil || ack.Sequence != 7 {
			t.Errorf("got %+v, %v", ack, err)
		}
	})
	t.Run("batch", func(t *testing.T) {
		one := broadcaster.Outgoing{Conversation: "c1", Message: message}
		results, err := start(t).PublishBatch(t.Context(), []broadcaster.Outgoing{one, one, one})
		testkit.Must(t, err)
		for i, r := range results {
			if r.Ack.Sequence != 7 {
				t.Errorf("status %d: got %+v", i, r)
			}
		}
	})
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
	current := h.intake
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
		current = h.startIntake(t, nc)
	}
}
