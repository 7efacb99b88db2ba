package broadcaster

import (
	"sync/atomic"

	"github.com/statuswire/statuswire/status"
)

// worker processes the submissions of its share of the conversations, in order.
type worker struct {
	b         *Broadcaster
	queue     *queue
	forwarder *forwarder
	parked    *parked

	unfinished atomic.Int64 // submissions that are queued, parked or not yet published
	used       bool         // something was queued since the intake last saw none; guarded by intake.mu
}

func newWorker(b *Broadcaster) *worker {
	return &worker{b: b, queue: newQueue(), forwarder: newForwarder(b), parked: newParked()}
}

// run returns when the queue is closed and nothing waits any more.
func (w *worker) run() {
	for open := true; open || len(w.parked.lines) > 0; {
		held := w.parked.number
		select {
		case <-w.queue.ready:
			var c *chunk
			if c, open = w.queue.pop(); c != nil {
				held += len(c.items)
				w.process(c)
			}
		case a := <-w.parked.answers:
			w.b.answered(w.parked, a)
		}
		w.unfinished.Add(int64(w.parked.number - held))
	}
}

func (w *worker) process(c *chunk) {
	b := w.b
	for i := range c.items {
		r := &c.items[i]
		switch {
		case b.tasks.Context().Err() != nil: // Stop has run out of time
		case b.pending.Load() > int64(b.opts.MaxPendingBytes):
			b.refuse(r.subject, string(r.reply), status.ErrOverloaded.Withf("too many statuses at the moment: publish again with the same id"))
		case w.parked.lines[r.conversation] == nil && w.forwarder.try(r):
		default:
			w.forwarder.flush()
			b.take(w.parked, r.copy())
		}
		b.pending.Add(-int64(r.size()))
	}
	w.forwarder.flush()
	c.recycle()
}
