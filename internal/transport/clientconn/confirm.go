package clientconn

import (
	"context"
	"time"
)

// A named client without the history has only its checkpoints to resume from. Those of a partitioned
// node do not reach the node to which the client may move. Until such a node notices the partition
// (history_partition.go), it subscribes as usual, but does not confirm that.

// orderedConfirmWait is how long later operations wait behind a confirmation. After that, the
// connection is read again, so that its end is noticed.
const orderedConfirmWait = time.Second

// noteSubscribed makes the next confirmation wait for the subscription's checkpoint.
func (s *Session) noteSubscribed(sub *Subscription) {
	if s.resumption == nil || !sub.resumable() || s.history.statuses > 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resumption.unsharedAt = time.Now()
}

// Confirm calls reply when the session's earlier subscriptions can be resumed on any node. It may do
// so after it has returned, or never. reply must not block, and must be the same in every call.
func (s *Session) Confirm(reply func()) {
	r := s.resumption
	if r == nil {
		reply()
		return
	}
	s.mu.Lock()
	r.heldReplies++
	isFirst := r.heldReplies == 1
	s.mu.Unlock()
	if !isFirst {
		return
	}
	defer r.holder.Blocked(time.Now())
	ctx, cancel := context.WithTimeout(s.ctx, orderedConfirmWait)
	defer cancel()
	if !s.replyWhenShared(ctx, reply) {
		s.hub.running.Go(func() { s.replyWhenShared(s.ctx, reply) }) // ends with the partition or the session
	}
}

// replyWhenShared sends the held replies. It returns false if ctx ends first.
func (s *Session) replyWhenShared(ctx context.Context, reply func()) bool {
	var sharedUpTo time.Time
	for {
		count, unsharedAt := s.takeHeldReplies(sharedUpTo)
		if unsharedAt.IsZero() {
			for range count {
				reply()
			}
			return true
		}
		if s.hub.deps.Checkpoints.AwaitSharing(ctx, unsharedAt) != nil {
			return false
		}
		sharedUpTo = unsharedAt
	}
}

// takeHeldReplies returns their number, or the time of a later subscription for which they must wait.
func (s *Session) takeHeldReplies(sharedUpTo time.Time) (count int, unsharedAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.resumption
	if r.unsharedAt.After(sharedUpTo) {
		return 0, r.unsharedAt
	}
	count = r.heldReplies
	r.heldReplies = 0
	r.unsharedAt = time.Time{}
	return count, time.Time{}
}
