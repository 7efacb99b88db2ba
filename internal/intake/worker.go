package intake

import (
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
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
	return &worker{service: s, queue: newQueue(), forwarder: newForwarder(s, s.deps.Runs.NewBatch(ingest.InOrder)), parked: newParkedStatuses()}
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
			w.finishLookup(result)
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
		w.handle(&c.items[i])
		p := c.items[i].published()
		s.pendingBytes.Add(-int64(sizeOf(p)))
		cost += costOf(p)
	}
	s.window.Queued(-cost)
	w.forwarder.flush()
	w.processed.Add(int64(len(c.items)))
	c.recycle()
}

// handle forwards, parks or rejects a submission.
func (w *worker) handle(held *heldStatus) {
	s := w.service
	p := held.published()
	refusal := s.checkSender(held)
	switch {
	case s.tasks.Context().Err() != nil: // Stop timed out
	case refusal != nil:
		s.discard(p, refusal)
	case s.pendingBytes.Load() > int64(s.limits.Retryable):
		s.reject(p, errOverloaded)
	case w.parked.queues[p.Conversation] != nil:
		w.park(held)
	case s.knows(p.Target):
		w.forwarder.forward(p, held.check, noLookup)
	case isValid(p.Target) && s.needsLookup(p.Target):
		w.park(held)
	case isRunRequest(p.Target):
		w.requestRun(s.keep(held), s.deps.Directory.Categories)
	default:
		w.forwarder.forward(p, held.check, s.deps.Directory.Categories)
	}
}

// requestRun passes on a run request, which must own its bytes, after the statuses before it.
func (w *worker) requestRun(request heldStatus, lookup lookupFunc) {
	w.forwarder.flush()
	if refusal := w.service.handleRunRequest(request, lookup); refusal != nil {
		w.service.reject(request.published(), refusal)
	}
}
