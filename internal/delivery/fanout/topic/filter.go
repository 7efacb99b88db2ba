package topic

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/filter"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// FilteredReceiver is a Receiver that may ask to skip statuses. With conflation, Deliver is
// also called from a timer, but never concurrently.
type FilteredReceiver interface {
	Receiver
	// Filter is read once, when the subscription starts. See also Subscription.SetFilter.
	Filter() filter.Filter
	// Scope returns the only statuses that the receiver may get, or nil for all. It is read once, when
	// the subscription starts. A receiver with a scope must not join a queue group.
	Scope() *runscope.Scope
	// Skip is called instead of Deliver for a status outside the scope or below the minimum priority,
	// so that the receiver can report a gap that it carries. It must not block.
	Skip(m *Message)
}

// SetFilter delivers any statuses held for conflation and then changes the filter. It has no
// effect in a queue group, on subjects without statuses, or if the receiver is not a
// FilteredReceiver. Calls must not be concurrent.
func (s *Subscription) SetFilter(f filter.Filter) {
	if current := s.filter.Load(); current != nil {
		current.set(f)
		return
	}
	to, ok := s.receiver.(FilteredReceiver)
	if ok && s.installFilter(to, f, nil) { // a subscription with a scope or with text has had its stage from the start
		s.topic.mu.Lock()
		s.topic.snapshot = nil
		s.topic.mu.Unlock()
	}
}

func (s *Subscription) installFilter(to FilteredReceiver, f filter.Filter, scope *runscope.Scope) bool {
	changesNothing := f == (filter.Filter{}) && scope == nil && s.text == nil
	if changesNothing || s.Queue != "" || !status.CarriesStatuses(s.Subject) {
		return false
	}
	s.filter.Store(&filterStage{sub: s, receiver: to, scope: scope, filter: f})
	return true
}

// filterStage sits between a topic and one receiver, and applies the receiver's scope and filter.
//
// A status that arrives outside a conflation interval is delivered immediately and starts an
// interval. Until the interval ends, the newest status of each subject is held. Errors, urgent
// statuses, statuses that report a gap, and the deltas and events of runs are never held, so
// they can overtake held statuses of other subjects.
//
// Lock order: topic.order, catchUp.mu, mu, filteredCopy.mu, textStage.mu.
type filterStage struct {
	sub      *Subscription
	receiver FilteredReceiver
	scope    *runscope.Scope // nil for the whole conversation

	stopped atomic.Bool
	// heldFrom is a position before every held status, or nil if none is held.
	heldFrom atomic.Pointer[streampos.Position]

	mu        sync.Mutex // guards the fields below
	filter    filter.Filter
	held      []*filteredCopy    // in order of arrival, one per subject
	interval  *time.Timer        // nil outside an interval
	overtaken bool               // a status was delivered ahead of one in held
	newest    streampos.Position // position of the last status that arrived
	arrived   map[string]uint64  // sequence of the last status that arrived, by subject
}

// filteredCopy is the form of a message that all filtered receivers share, so that it is
// still encoded once. It stays valid after the topic has moved on.
type filteredCopy struct {
	mu sync.Mutex // held during Deliver, which caches encodings in the message
	m  *Message

	origin *runscope.Origin // parsed for the first receiver with a scope; only the topic's delivery uses it
}

// filteredCopy omits Nats-Last-Sequence, which would make a skipped status look like a gap.
func (m *Message) filteredCopy() *filteredCopy {
	if m.filtered == nil {
		c := m.withPosition(m.Place())
		c.Header = m.Header.Without(headerLastSequence)
		m.filtered = &filteredCopy{m: c}
	}
	return m.filtered
}

// isIn reports whether m is in the scope. It parses m once for all viewers of a link.
func (m *Message) isIn(scope *runscope.Scope) bool {
	c := m.filteredCopy()
	if c.origin == nil {
		c.origin = new(runscope.OriginOf(m.Header, m.Data))
	}
	return scope.Has(*c.origin, func() time.Time { return storedAt(m.Header) })
}

// withPosition returns a copy of m whose Place method returns p.
func (m *Message) withPosition(p streampos.Position) *Message {
	return &Message{
		Subject: m.Subject, Header: m.Header, Data: m.Data, Epoch: m.Epoch,
		Sequence: m.Sequence, Low: m.Low, Replayed: m.Replayed, fixedPosition: &p,
	}
}

// Deliver implements Receiver.
func (f *filterStage) Deliver(m *Message, _ *Subscription) { f.process(m) }

// DeliverBatch implements BatchReceiver. It filters live statuses one at a time, so that the
// result does not depend on how they were batched.
func (f *filterStage) DeliverBatch(r *Batch, _ *Subscription) {
	if f.passWhole(r) {
		return
	}
	for _, m := range r.Messages {
		f.process(m)
	}
}

// passWhole delivers a batch as it is if the stage skips nothing, and reports whether it did.
func (f *filterStage) passWhole(r *Batch) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	to, takesBatches := f.receiver.(BatchReceiver)
	if !takesBatches || !f.skipsNothingLocked() {
		return false
	}
	to.DeliverBatch(r, f.sub)
	return true
}

func (f *filterStage) skipsNothingLocked() bool {
	return f.filter == (filter.Filter{}) && f.scope == nil
}

// Ended implements Receiver.
func (f *filterStage) Ended(s *Subscription, reason string) { f.receiver.Ended(s, reason) }

// process conflates all of ms before it starts an interval, so that a replayed batch
// immediately yields the newest status of each subject.
func (f *filterStage) process(ms ...*Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range ms {
		f.processLocked(m)
	}
	if f.interval == nil {
		f.startIntervalLocked()
	}
}

func (f *filterStage) processLocked(m *Message) {
	if f.skipsNothingLocked() {
		f.receiver.Deliver(m, f.sub)
		return
	}
	m.Decline() // sendLocked counts the message if it is sent
	priority := status.Priority(m.Header.Get(status.HeaderPriority))
	switch {
	case f.scope != nil && !m.isIn(f.scope): // before conflation, so that it supersedes nothing
		f.receiver.Skip(m)
	case !f.filter.Passes(priority) && !natsproto.MustDeliver(m.Header):
		f.receiver.Skip(m)
	case f.filter.Conflate == 0:
		f.sendLocked(m.filteredCopy())
	default:
		f.conflateLocked(m.filteredCopy(), priority)
	}
}

func (f *filterStage) conflateLocked(c *filteredCopy, priority status.Priority) {
	m := c.m // only its immutable fields are read here
	isRunUpdate := natsproto.MustDeliver(m.Header)
	if isRunUpdate && m.Header.Get(status.HeaderRun) == status.RunHeaderEvent {
		f.flushLocked() // a run's last progress must not arrive after its end
	}
	if i := slices.IndexFunc(f.held, func(h *filteredCopy) bool { return h.m.Subject == m.Subject }); i >= 0 {
		previous := f.held[i]
		f.held = slices.Delete(f.held, i, i+1)
		if isRunUpdate { // a delta does not supersede the held status
			f.overtaken = f.overtaken || len(f.held) > 0
			f.sendLocked(previous)
		}
	}
	if f.arrived == nil {
		f.arrived = map[string]uint64{}
		maps.Copy(f.arrived, f.sub.start.Seen)
	}
	f.newest = *m.fixedPosition
	f.arrived[m.Subject] = m.Sequence

	if isRunUpdate || priority == status.PriorityUrgent || strings.HasSuffix(m.Subject, ".error") || m.hasGap() {
		f.overtaken = f.overtaken || len(f.held) > 0
		f.sendLocked(c)
		if len(f.held) == 0 {
			f.flushLocked()
		}
		return
	}
	f.held = append(f.held, c)
	if f.heldFrom.Load() == nil {
		p := f.positionLocked(m.Sequence)
		f.heldFrom.Store(&p)
	}
}

// positionLocked returns a position that covers every status that has arrived, except the held
// ones. Its After is at most seq, as event ids require.
func (f *filterStage) positionLocked(seq uint64) streampos.Position {
	p := streampos.Position{Epoch: f.newest.Epoch, After: min(f.newest.After, seq), Seen: maps.Clone(f.arrived)}
	for subject, seen := range f.newest.Seen {
		p.Seen[subject] = max(p.Seen[subject], seen)
	}
	for _, h := range f.held {
		p.Seen[h.m.Subject] = h.m.Sequence - 1
		p.After = min(p.After, h.m.Sequence-1)
	}
	maps.DeleteFunc(p.Seen, func(_ string, seen uint64) bool { return seen <= p.After })
	return p
}

// sendLocked delivers a status that is not, or no longer, in held.
func (f *filterStage) sendLocked(c *filteredCopy) {
	if f.stopped.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.m
	if f.overtaken { // the message's own position assumes delivery in order
		m = m.withPosition(f.positionLocked(m.Sequence))
	}
	m.declined = 0
	f.receiver.Deliver(m, f.sub)
	f.sub.topic.shared.CountDelivered(m, 1)
}

func (f *filterStage) flushLocked() {
	for len(f.held) > 0 {
		c := f.held[0]
		f.held = slices.Delete(f.held, 0, 1)
		f.sendLocked(c)
	}
	f.overtaken = false
	f.heldFrom.Store(nil)
}

// backpressureRetry is the delay before held statuses are offered again to a receiver that is
// behind.
const backpressureRetry = 50 * time.Millisecond

// startIntervalLocked delivers the held statuses, if any, and starts a new interval. While the
// receiver is behind, it keeps conflating instead: a replay is paced by the receiver's queue,
// which a burst of held statuses would overflow.
func (f *filterStage) startIntervalLocked() {
	if len(f.held) == 0 {
		return
	}
	wait := f.filter.Conflate
	if p, ok := f.sub.receiver.(Pacer); ok && !p.HasRoom() {
		wait = backpressureRetry
	} else {
		f.flushLocked()
	}
	if f.stopped.Load() {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(wait, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.interval == timer { // otherwise set has replaced it
			f.interval = nil
			f.startIntervalLocked()
		}
	})
	f.interval = timer
}

func (f *filterStage) flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.flushLocked()
}

func (f *filterStage) set(next filter.Filter) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if next == f.filter {
		return
	}
	f.flushLocked()
	if f.interval != nil {
		f.interval.Stop()
	}
	f.filter = next
	f.interval = nil
	f.arrived = nil
}
