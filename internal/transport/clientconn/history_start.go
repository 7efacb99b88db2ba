package clientconn

import (
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// A client can ask that its subscriptions begin with the newest stored statuses (ADR 0053).

// headerHistory marks the first status of a subscription that began with the history. A client
// that expected to resume may have missed statuses before it.
const headerHistory = "Status-History"

// historyOption is the state of a session whose client has asked for the history.
type historyOption struct {
	statuses   int
	withDeltas bool

	unchargedBytes atomic.Int64           // replayed, and not yet taken from the user's allowance
	window         sendqueue.ReplayWindow // its lock is Session.mu
}

// EnableHistory makes each subscription that does not resume begin with this many of its newest
// statuses. Call it before the first subscription.
func (s *Session) EnableHistory(statuses int, withDeltas bool) {
	s.history = &historyOption{statuses: statuses, withDeltas: withDeltas}
	s.history.window.Policy = &replayPolicy
}

// HasHistory reports whether EnableHistory was called.
func (s *Session) HasHistory() bool { return s.history != nil }

// DeliverMarked passes m to deliver, with headerHistory if it is the first status that the
// subscription may receive. It counts a replayed status, as CountReplayed does.
func (sub *Subscription) DeliverMarked(m *fanout.Message, up *fanout.Subscription, deliver func(*fanout.Message)) {
	sub.CountReplayed(m)
	if !sub.AtHistoryStart() || !sub.MayReceive(m.Subject) {
		deliver(m)
		return
	}
	deliver(markStart(m, up.HasOlder()))
	sub.atHistoryStart.Store(false) // only now, or a PING could overtake the status
}

// markStart returns a copy of m that is marked as the start of the history. If older statuses
// exist, it has the epoch with which the client requests them.
func markStart(m *fanout.Message, hasOlder bool) *fanout.Message {
	marked := withHeader(m, headerHistory, "start")
	if hasOlder {
		marked.Header = marked.Header.With(status.HeaderOlder, "true").With(status.HeaderEpoch, m.Epoch)
	}
	return marked
}

// AtHistoryStart reports whether the subscription has yet to deliver the status with headerHistory.
func (sub *Subscription) AtHistoryStart() bool { return sub.atHistoryStart.Load() }

// mayReadHistory reports whether the grant allows statuses from before the subscription.
func (s *Session) mayReadHistory(sub *Subscription) bool {
	return s.Grant().CanPublish(status.EdgeSubject(sub.conversation, status.EdgeHistory))
}

// historyOf selects the statuses that the subscription gets from before its position.
func (s *Session) historyOf(sub *Subscription) recovery.Rewind {
	if !sub.AtHistoryStart() || !s.mayReadHistory(sub) {
		return recovery.Rewind{}
	}
	rewind := recovery.Rewind{Statuses: s.history.statuses, MinPriority: sub.Filter().MinPriority, WithoutDeltas: !s.history.withDeltas}
	rewind.Scope = s.RunScope()
	if _, only, err := status.ParseSubject(sub.subject); err == nil && sub.text != livetext.Off {
		rewind.Categories = []status.Category{only} // its upstream has all
		return rewind
	}
	if !sub.Filtered() {
		return rewind
	}
	for _, name := range s.Categories(sub.conversation) {
		category := status.Category(name)
		if sub.MayReceive(status.Subject(sub.conversation, category)) {
			rewind.Categories = append(rewind.Categories, category)
		}
	}
	return rewind
}
