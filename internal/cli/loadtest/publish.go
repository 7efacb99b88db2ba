package loadtest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/status"
)

const (
	category status.Category = "engine"
	// maxUnacknowledged is the number of statuses in flight at which the publisher waits.
	maxUnacknowledged = 2000
)

// statusMetadata is the metadata field of a published status.
type statusMetadata struct {
	Number int           `json:"number"` // position in its conversation, starting at 1
	Due    time.Duration `json:"due"`    // relative to load.start
}

type pendingAck struct {
	ack          jetstream.PubAckFuture
	conversation *conversation
	number       int
}

// publish sends statuses to the conversations round-robin, at rate per second or unpaced if rate
// is 0, and waits for the acknowledgements. A status carries the time at which it was due, so a
// server cannot improve its latency by slowing the publisher down. Publishing stops early after
// maxDuration.
func (l *load) publish(ctx context.Context, statuses, rate int, maxDuration time.Duration) error {
	js, err := jetstream.New(l.target.Service, jetstream.WithPublishAsyncMaxPending(2*maxUnacknowledged), jetstream.WithPublishAsyncTimeout(replyTimeout))
	if err != nil {
		return err
	}
	defer js.CleanupPublisher()
	pending := make(chan pendingAck, maxUnacknowledged)
	var wg sync.WaitGroup
	wg.Go(func() { l.countAcks(ctx, pending) })
	defer wg.Wait()
	defer close(pending)

	scheduleCtx, cancel := context.WithTimeout(ctx, maxDuration)
	defer cancel()
	var lastProgress time.Time
	err = Schedule{Count: statuses, Rate: rate}.Run(scheduleCtx, func(i int, due time.Time) error {
		c := l.conversations[i%len(l.conversations)]
		c.sent++
		ack, err := js.PublishAsync(status.Subject(c.ID, category),
			fmt.Appendf(nil, `{"text":"A status of statuswire bench, about as long as a real one","metadata":{"number":%d,"due":%d}}`, c.sent, due.Sub(l.start)))
		if err != nil {
			return fmt.Errorf("cannot publish: %w", err)
		}
		pending <- pendingAck{ack, c, c.sent}
		if time.Since(lastProgress) > 100*time.Millisecond {
			lastProgress = time.Now()
			l.reportProgress("published %d of %d, delivered %d", i+1, statuses, l.delivered.Load())
		}
		return nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return ctx.Err() // nil if only maxDuration has passed
	}
	return err
}

// countAcks counts the acknowledgements until pending is closed.
func (l *load) countAcks(ctx context.Context, pending <-chan pendingAck) {
	for p := range pending {
		select {
		case <-p.ack.Ok():
			l.published.Add(1)
		case err := <-p.ack.Err():
			p.conversation.failed = append(p.conversation.failed, p.number)
			l.failed.Add(1)
			l.firstError.Record(fmt.Errorf("publish: %w", err))
		case <-ctx.Done():
		}
	}
}
