package intake

import (
	"sync/atomic"
)

// worker processes the submissions of its share of the conversations, in order.
type worker struct {
	service   *Service
	queue     *queue
	forwarder *forwarder
	parked    *parkedStatuses

	enqueued, processed atomic.Int64 // totals; a parked submission counts as processed

	unfinished atomic.Int64 // submissions that are queued, parked or not yet published
	needsFlush bool         // work was queued since the receiver last found the worker idle; guarded by receiver.mu
}

func newWorker(s *Service) *worker {
	return &worker{service: s, queue: newQueue(), forwarder: newForwarder(s), parked: newParkedStatuses()}
}

// run processes submissions until the queue is closed and no statuses are parked.
func (w *worker) run() {
	for open := true; open || len(w.parked.queues) > 0; {
		outstanding := w.parked.count
		select {
		case <-w.queue.ready:
			var c *chunk
			c, open = w.queue.pop()
			if c != nil {
				outstanding += len(c.items)
				w.process(c)
			}
		case result := <-w.parked.results:
			w.service.finishLookup(w.parked, result)
		case waiter := <-w.parked.waiters:
			w.parked.addWaiter(waiter)
		}
		w.unfinished.Add(int64(w.parked.count - outstanding))
	}
}

func (w *worker) process(c *chunk) {
	s := w.service
	cost := 0
	for i := range c.items {
		r := &c.items[i]
		w.handle(r)
		s.pendingBytes.Add(-int64(r.size()))
		cost += r.cost()
	}
	s.window.Queued(-cost)
	w.forwarder.flush()
	w.processed.Add(int64(len(c.items)))
	c.recycle()
}

// handle forwards, parks or rejects a submission.
func (w *worker) handle(r *rawSubmission) {
	s := w.service
	refusal := r.check.refusal()
	switch {
	case s.tasks.Context().Err() != nil: // Stop timed out
		return
	case refusal != nil:
		s.discard(r, refusal)
		return
	case s.pendingBytes.Load() > int64(s.opts.MaxPendingBytes):
		s.reject(r, errOverloaded)
		return
	}
	isBehindParked := w.parked.queues[r.conversation] != nil
	if !isBehindParked && w.forwarder.tryForward(r) {
		return
	}
	w.forwarder.flush()
	s.processOrPark(w.parked, r)
}
