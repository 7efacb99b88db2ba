package loadtest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	category status.Category = "engine"
	// maxUnacknowledged is the number of statuses in flight at which the publisher waits.
	maxUnacknowledged = 2000
)

// stamp is the metadata of a status.
type stamp struct {
	Number int           `json:"number"` // within its conversation, from 1
	Due    time.Duration `json:"due"`    // since load.begun
}

type inFlight struct {
	ack    jetstream.PubAckFuture
	to     *conversation
	number int
}

// publish sends statuses to the conversations in turn, one per interval, and waits for the
// acknowledgements. A status carries the time at which it was due, so a server that slows the
// publisher down does not improve its latency. Publishing stops early after atMost.
func (l *load) publish(ctx context.Context, statuses int, interval, atMost time.Duration) error {
	js, err := jetstream.New(l.target.Service, jetstream.WithPublishAsyncMaxPending(2*maxUnacknowledged), jetstream.WithPublishAsyncTimeout(patience))
	if err != nil {
		return err
	}
	defer js.CleanupPublisher()
	pending := make(chan inFlight, maxUnacknowledged)
	var collecting sync.WaitGroup
	collecting.Go(func() { l.collect(ctx, pending) })
	defer collecting.Wait()
	defer close(pending)

	start, shown := time.Now(), time.Time{}
	for i := 0; i < statuses && time.Since(start) < atMost; i++ {
		due := start.Add(time.Duration(i) * interval)
		if wait := time.Until(due); wait > 0 {
			pause.For(ctx.Done(), wait)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		c := l.conversations[i%len(l.conversations)]
		c.sent++
		ack, err := js.PublishAsync(status.Subject(c.ID, category),
			fmt.Appendf(nil, `{"text":"A status of statuswire bench, about as long as a real one","metadata":{"number":%d,"due":%d}}`, c.sent, due.Sub(l.begun)))
		if err != nil {
			return fmt.Errorf("cannot publish: %w", err)
		}
		pending <- inFlight{ack, c, c.sent}
		if time.Since(shown) > 100*time.Millisecond {
			shown = time.Now()
			l.show("published %d of %d, delivered %d", i+1, statuses, l.delivered.Load())
		}
	}
	return nil
}

// collect counts the acknowledgements until pending is closed.
func (l *load) collect(ctx context.Context, pending <-chan inFlight) {
	for p := range pending {
		select {
		case <-p.ack.Ok():
			l.published.Add(1)
		case err := <-p.ack.Err():
			p.to.failed = append(p.to.failed, p.number)
			l.failed.Add(1)
			l.note(fmt.Errorf("publish: %w", err))
		case <-ctx.Done():
		}
	}
}
