package intake

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/statuswire/statuswire/internal/intake/admission"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// idScope returns what stands for the category in a stored message id. JetStream remembers the ids
// of purged statuses, so a conversation that reuses an id adds its generation.
func (s *Service) idScope(c status.ConversationID, cat status.Category) status.Category {
	if generation := s.deps.Directory.Generation(c); generation != "" {
		return cat + "~" + status.Category(generation)
	}
	return cat
}

// Discard returns when every NATS message that has arrived for a deleted conversation is rejected
// or forwarded, so that none can reach a later conversation with the same id. It does nothing if
// exists, which must bypass caches, reports that there is one already.
func (s *Service) Discard(ctx context.Context, c status.ConversationID, exists func(context.Context, status.ConversationID) (bool, error)) error {
	if err := natsconn.AwaitHandlers(ctx, s.opts.Submissions, flushTimeout); err != nil {
		return err
	}
	arrivedBy := time.Now()
	if reused, err := exists(ctx, c); err != nil || reused {
		return err
	}
	s.receiver.discardBacklog(c, arrivedBy)
	w := s.workerOf("submit." + s.node + "." + string(c) + ".")
	if err := w.awaitQueue(ctx); err != nil {
		return err
	}
	if err := w.awaitParked(ctx, c); err != nil {
		return err
	}
	s.transit.discard(c)
	return nil
}

// discardBacklog rejects what a deleted conversation has in the backlog.
func (in *receiver) discardBacklog(c status.ConversationID, arrivedBy time.Time) {
	in.mu.Lock()
	in.forwarder.flush()
	waiting := in.backlog.Remove(string(c), arrivedBy)
	for _, e := range waiting {
		in.countRemovalLocked(&e.Value)
	}
	in.backlogChanged()
	in.mu.Unlock()
	for _, e := range waiting {
		e.Value.delay.end()
		p := e.Value.published()
		in.service.reject(p, ingest.Deleted(c, p.Data))
	}
}

// wasDeleted reports whether this node has learned of a deletion since the message began to wait.
func (s *Service) wasDeleted(held *heldStatus) bool {
	return s.deps.Directory.Generation(held.Conversation) != held.generation
}

// isDeleted reports whether work belongs to a deleted conversation. unknown is the result of checkCategory.
func (s *Service) isDeleted(c status.ConversationID, began time.Time, unknown *status.Error) bool {
	if !began.IsZero() && s.opts.IsDeletedWork(c, began) {
		return true
	}
	return unknown != nil && unknown.Is(status.ErrUnknownConversation) && s.opts.StaysDeleted(c)
}

// checkOwners rejects work that was meant for other users of the id. The error does not stop the work, because the
// directory may be wrong.
func (s *Service) checkOwners(c status.ConversationID, began time.Time) *status.Error {
	if began.IsZero() || !s.opts.IsOfOtherUsers(c, began) {
		return nil
	}
	return ingest.PassedOn(c)
}

// checkRunRequest returns an error unless the conversation of a run request exists, and is the one in which
// its work began.
func (s *Service) checkRunRequest(lookup lookupFunc, c status.ConversationID, body []byte, began time.Time) *status.Error {
	unknown := s.checkCategory(lookup, c, status.RunRequests)
	if refusal := s.checkOwners(c, began); refusal != nil {
		return refusal
	}
	isTooOld := s.isDeleted(c, began, nil)
	mayBeDeleted := unknown != nil && unknown.Is(status.ErrUnknownConversation) && s.deps.Directory.Generation(c) != ""
	if !isTooOld && !mayBeDeleted {
		return unknown
	}
	var request status.RunRequest
	_ = json.Unmarshal(body, &request) // Deps.Runs reports a bad request
	mayBeNew := request.Op == runop.Start && request.Parent == "" && !request.IfExists
	isRead := runop.IsReadOfWork(request, began)
	switch {
	case isTooOld && (isRead || runop.IsWork(request)):
		return runop.DeletedError(cmp.Or(request.Parent, request.Run))
	case unknown == nil, !isRead && !runop.ContinuesWork(request):
		return unknown
	case mayBeNew: // its application may be about to create the conversation again
	case s.isDeleted(c, began, unknown):
		return runop.DeletedError(cmp.Or(request.Parent, request.Run))
	}
	return nil // the run's tombstone decides, also because an external directory may be wrong
}

// Deletions returns when each id was last deleted or reused, including every deletion that any node
// has confirmed.
type Deletions func(context.Context) (map[status.ConversationID]time.Time, error)

// applyMissedDeletions does after an outage what Discard does at other times. A node that was
// starting or partitioned was not asked to discard anything.
func (in *receiver) applyMissedDeletions(ctx context.Context) error {
	<-in.handedOver // a status that is still in the Entrance would escape the check
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	deletions, err := in.service.deps.Deletions(ctx)
	if err != nil {
		return err
	}
	for c, deletedAt := range deletions {
		in.discardBacklog(c, deletedAt)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.state != admission.CheckingDeletions { // a stall has begun meanwhile, and needs its own check
		return nil
	}
	in.updateForBacklogLocked() // the stream may have failed again meanwhile
	in.applyLocked(admission.DeletionsChecked, nil)
	return nil
}

// parkedWaiter waits for the submissions that a conversation has parked.
type parkedWaiter struct {
	conversation status.ConversationID
	done         chan struct{}
}

func (w *worker) awaitParked(ctx context.Context, c status.ConversationID) error {
	waiter := parkedWaiter{c, make(chan struct{})}
	select {
	case w.parked.waiters <- waiter:
	case <-ctx.Done():
	}
	select {
	case <-waiter.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *parkedStatuses) addWaiter(w parkedWaiter) {
	waiting := p.queues[w.conversation]
	if len(waiting) == 0 {
		close(w.done)
		return
	}
	for i := range waiting {
		waiting[i].discarded = true
	}
	last := &waiting[len(waiting)-1]
	last.waiters = append(last.waiters, w.done)
}
