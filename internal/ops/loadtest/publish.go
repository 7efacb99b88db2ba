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
type statusMetadata struct {
	Number int           `json:"number"` // within its conversation, from 1
	Due    time.Duration `json:"due"`    // since load.begun
}

type pendingAck struct {
	ack          jetstream.PubAckFuture
	conversation *conversation
	number       int
}

// publish sends statuses to the conversations in turn, one per interval, and waits for the
// acknowledgements. A status carries the time at which it was due, so a server that slows the
// publisher down does not improve its latency. Publishing stops early after atMost.
func (l *load) publish(ctx context.Context, statuses int, interval, maxDuration time.Duration) error {
	js, err := jetstream.New(l.target.Service, jetstream.WithPublishAsyncMaxPending(2*maxUnacknowledged), jetstream.WithPublishAsyncTimeout(replyTimeout))
	if err != nil {
		return err
	}
	defer js.CleanupPublisher()
	pending := make(chan pendingAck, maxUnacknowledged)
	var collecting sync.WaitGroup
	collecting.Go(func() { l.countAcks(ctx, pending) })
	defer collecting.Wait()
	defer close(pending)

	start, lastProgress := time.Now(), time.Time{}
	for i := 0; i < statuses && time.Since(start) < maxDuration; i++ {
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
			fmt.Appendf(nil, `{"text":"A status of statuswire bench, about as long as a real one","metadata":{"number":%d,"due":%d}}`, c.sent, due.Sub(l.start)))
		if err != nil {
			return fmt.Errorf("cannot publish: %w", err)
		}
		pending <- pendingAck{ack, c, c.sent}
		if time.Since(lastProgress) > 100*time.Millisecond {
			lastProgress = time.Now()
			l.reportProgress("published %d of %d, delivered %d", i+1, statuses, l.delivered.Load())
		}
	}
	return nil
}

// collect counts the acknowledgements until pending is closed.
func (l *load) countAcks(ctx context.Context, pending <-chan pendingAck) {
	for p := range pending {
		select {
		case <-p.ack.Ok():
			l.published.Add(1)
		case err := <-p.ack.Err():
			p.conversation.failed = append(p.conversation.failed, p.number)
			l.failed.Add(1)
			l.recordError(fmt.Errorf("publish: %w", err))
		case <-ctx.Done():
		}
	}
}
