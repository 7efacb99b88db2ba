package intake

import (
	"sync/atomic"
)

// worker processes the submissions of its share of the conversations, in order.
type worker struct {
	b         *Broadcaster
	queue     *queue
	forwarder *forwarder
	parked    *parkedStatuses

	enqueued, processed atomic.Int64 // totals; a parked submission counts as processed

	unfinished atomic.Int64 // submissions that are queued, parked or not yet published
	needsFlush bool         // work was queued since the receiver last found the worker idle; guarded by receiver.mu
}

func newWorker(b *Broadcaster) *worker {
	return &worker{b: b, queue: newQueue(), forwarder: newForwarder(b), parked: newParkedStatuses()}
}

// run processes submissions until the queue is closed and no statuses are parked.
func (w *worker) run() {
	for open := true; open || len(w.parked.queues) > 0; {
		outstanding := w.parked.count
		select {
		case <-w.queue.ready:
			var c *chunk
			if c, open = w.queue.pop(); c != nil {
				outstanding += len(c.items)
				w.process(c)
			}
		case a := <-w.parked.results:
			w.b.finishLookup(w.parked, a)
		case waiter := <-w.parked.waiters:
			w.parked.addWaiter(waiter)
		}
		w.unfinished.Add(int64(w.parked.count - outstanding))
	}
}

func (w *worker) process(c *chunk) {
	b := w.b
	cost := 0
	for i := range c.items {
		r := &c.items[i]
		switch refusal := r.check.refusal(); {
		case b.tasks.Context().Err() != nil: // Stop timed out
		case refusal != nil:
			b.discard(r, refusal)
		case b.pendingBytes.Load() > int64(b.opts.MaxPendingBytes):
			b.reject(r, errOverloaded)
		case w.parked.queues[r.conversation] == nil && w.forwarder.tryForward(r):
		default:
			w.forwarder.flush()
			b.processOrPark(w.parked, r)
		}
		b.pendingBytes.Add(-int64(r.size()))
		cost += r.cost()
	}
	b.window.Queued(-cost)
	w.forwarder.flush()
	w.processed.Add(int64(len(c.items)))
	c.recycle()
}
