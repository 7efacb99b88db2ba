package intake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxConcurrentLookups limits concurrent directory lookups, so that services publishing to
	// unknown conversations cannot starve the lookups for clients.
	maxConcurrentLookups = 4
	// maxParkedConversations limits the lookups of one worker, each of which has a goroutine.
	maxParkedConversations = 4096
	// lookupTimeout limits a directory lookup, including the wait for a free slot.
	lookupTimeout = 5 * time.Second
	// lookupRetryDelay follows a failed lookup for which statuses keep waiting.
	lookupRetryDelay = 500 * time.Millisecond
)

// parkedStatuses holds the statuses that wait for a directory lookup. Each conversation has its
// own queue, so a slow lookup does not delay other conversations:
//
//	status ─▶ cached, no queue ─▶ forwarded
//	   └────▶ queue ─▶ lookup result ─▶ each forwarded or rejected, in order
//
// Each worker has its own parkedStatuses, which only that worker accesses.
type parkedStatuses struct {
	queues       map[status.ConversationID][]parkedSubmission
	count, bytes int // totals over all queues
	results      chan lookupResult
	waiters      chan parkedWaiter
}

// parkedSubmission is a submission that waits for a directory lookup.
type parkedSubmission struct {
	heldStatus
	parkedAt  time.Time
	discarded bool            // its conversation was deleted
	waiters   []chan struct{} // closed when it is forwarded or rejected
}

// lookupResult is the result of a directory lookup for one conversation.
type lookupResult struct {
	id         status.ConversationID
	categories []status.Category
	err        error
	numCovered int // length of the queue when the lookup began
}

// lacks reports whether the conversation was found without the category.
func (r lookupResult) lacks(cat status.Category) bool {
	return r.err == nil && cat != status.RunRequests && !slices.Contains(r.categories, cat)
}

// failed reports whether the directory gave no answer.
func (r lookupResult) failed() bool {
	return r.err != nil && !errors.Is(r.err, directory.ErrNotFound)
}

func newParkedStatuses() *parkedStatuses {
	return &parkedStatuses{
		queues:  map[status.ConversationID][]parkedSubmission{},
		results: make(chan lookupResult),
		waiters: make(chan parkedWaiter),
	}
}

// park adds a submission to its conversation's queue, where it waits for a directory lookup.
func (w *worker) park(held *heldStatus) {
	s := w.service
	p := held.published()
	waiting, isWaiting := w.parked.queues[p.Conversation]
	if !s.canPark(w.parked, sizeOf(p), isWaiting) {
		s.reject(p, status.ErrOverloaded.Withf("too many statuses are waiting for a directory lookup: publish again with the same id"))
		return
	}
	parked := parkedSubmission{heldStatus: s.keep(held), parkedAt: time.Now()}
	parked.generation = s.deps.Directory.Generation(p.Conversation)
	parked.delay = s.beginDelay(p.Conversation, p.Category, p.Data)
	w.parked.queues[p.Conversation] = append(waiting, parked)
	w.parked.count++
	w.parked.bytes += sizeOf(p)
	if !isWaiting {
		s.startLookup(w.parked, p.Conversation, 0)
	}
}

func (s *Service) needsLookup(t *ingest.Target) bool {
	return !s.deps.Directory.Remembers(t.Conversation) || s.mayFindCategory(t.Conversation, t.Category)
}

// canPark reports whether the limits allow one more submission. hasQueue says that its conversation
// has parked others.
func (s *Service) canPark(p *parkedStatuses, bytes int, hasQueue bool) bool {
	if p.count >= s.opts.QueueLength || p.bytes+bytes > s.opts.MaxPendingBytes/s.opts.Workers {
		return false
	}
	return hasQueue || len(p.queues) < maxParkedConversations
}

// mayFindCategory reports whether another node may have added a category that this node has not
// seen yet.
func (s *Service) mayFindCategory(id status.ConversationID, cat status.Category) bool {
	return cat != status.RunRequests && s.deps.Directory.MayFindCategory(id, cat)
}

// startLookup starts one lookup for all statuses currently in the conversation's queue.
func (s *Service) startLookup(p *parkedStatuses, id status.ConversationID, after time.Duration) {
	waiting := p.queues[id]
	var wanted []status.Category
	for _, m := range waiting {
		if s.mayFindCategory(id, m.Category) {
			wanted = append(wanted, m.Category)
		}
	}
	numCovered := len(waiting)
	go func() { // the worker always receives the result, so this does not leak
		if after > 0 {
			pause.For(s.tasks.Closing(), after)
		}
		result := s.lookUp(id, wanted...)
		result.numCovered = numCovered
		p.results <- result
	}()
}

// finishLookup processes a conversation's queue. A status that was queued during the lookup may
// use a category that is newer than the result. In that case it and the statuses behind it wait
// for another lookup.
func (w *worker) finishLookup(result lookupResult) {
	defer w.forwarder.flush()
	s := w.service
	p := w.parked
	waiting := p.queues[result.id]
	var kept []parkedSubmission
	for i, m := range waiting {
		if i >= result.numCovered && result.lacks(m.Category) {
			p.queues[result.id] = slices.Clone(waiting[i:])
			s.startLookup(p, result.id, 0)
			return
		}
		if result.failed() && s.waitsForDirectory(m) {
			kept = append(kept, m)
		} else {
			w.unpark(m, result)
		}
	}
	if len(kept) == 0 {
		delete(p.queues, result.id)
		return
	}
	p.queues[result.id] = kept
	s.startLookup(p, result.id, lookupRetryDelay)
}

// waitsForDirectory reports whether a submission stays parked after a failed lookup.
func (s *Service) waitsForDirectory(m parkedSubmission) bool {
	if canReply(m.published()) || m.discarded || s.tasks.Closed() {
		return false
	}
	return time.Since(m.parkedAt) < s.opts.DirectoryWait
}

// unpark forwards or rejects a parked submission.
func (w *worker) unpark(m parkedSubmission, result lookupResult) {
	p := m.published()
	w.parked.count--
	w.parked.bytes -= sizeOf(p)
	lookup := func(context.Context, status.ConversationID) ([]status.Category, error) {
		return result.categories, result.err
	}
	switch refusal := w.service.checkSender(&m.heldStatus); {
	case refusal != nil:
		w.service.rejectHeld(p, refusal)
	case w.service.wasDeleted(&m.heldStatus):
		w.service.reject(p, ingest.Deleted(p.Conversation, p.Data))
	case isRunRequest(p.Target):
		w.requestRun(m.heldStatus, lookup)
	default:
		w.forwarder.forward(p, m.check, lookup)
	}
	m.delay.end()
	if m.waiters != nil {
		w.forwarder.flush()
	}
	for _, done := range m.waiters {
		close(done)
	}
}

// lookUp queries the directory once a lookup slot is free. wanted lists the categories for
// which mayFindCategory is true.
func (s *Service) lookUp(id status.ConversationID, wanted ...status.Category) lookupResult {
	ctx, cancel := context.WithTimeout(s.tasks.Context(), lookupTimeout)
	defer cancel()
	select {
	case s.lookupSlots <- struct{}{}:
		defer func() { <-s.lookupSlots }()
	case <-ctx.Done():
		return lookupResult{id: id, err: fmt.Errorf("%w: too many conversation lookups in progress", directory.ErrUnavailable)}
	}
	categories, err := s.deps.Directory.Categories(ctx, id)
	if err == nil && len(wanted) > 0 {
		for _, cat := range wanted {
			if !s.deps.Directory.FindCategory(ctx, id, cat) {
				break // this queried the leader, which covers the other categories too
			}
		}
		categories, err = s.deps.Directory.Categories(ctx, id)
	}
	return lookupResult{id: id, categories: categories, err: err}
}
