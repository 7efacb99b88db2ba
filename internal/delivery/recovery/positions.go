package recovery

import (
	"strings"
	"sync/atomic"
)

// Action is what the recovery rule wants done with a status.
type Action uint8

const (
	Deliver Action = iota // it is the next one
	Drop                  // it was delivered before
	Recover               // something before it is missing
)

// Position is how far one literal subject is. Neither number goes back.
type SubjectState struct {
	subject string
	// passed is the sequence of the last status that was let pass, or that was
	// stored before the topic began, or that cannot be had any more.
	accepted uint64
	// handed follows passed when every receiver has been handed the status. It
	// may be read without a lock.
	delivered atomic.Uint64
}

// Positions is the recovery rule: how far each literal subject of a topic is. Whoever
// owns it lets one goroutine at a time call its methods, but for After, Place and what
// is fixed when it is made: these may be called at any time.
type Tracker struct {
	bySubject map[string]*SubjectState
	resumable bool
	epoch     string
	// after is a sequence up to which everything on all subjects was handed over,
	// also on those that have no position.
	after atomic.Uint64

	subject string // the topic's
	literal bool   // it has no wildcard

	all            atomic.Pointer[[]*SubjectState]   // what bySubject holds
	version        atomic.Uint64                     // changes when something was handed over
	cachedPosition atomic.Pointer[versionedPosition] // the newest that was asked for
}

// NewPositions returns those of a topic of which nothing is known yet; subject is the
// topic's. A whole one is of one conversation: the stream is read when it begins, and a
// subject without a position had nothing stored. Of others the first status of each
// subject is taken as it is.
func NewTracker(subject string, resumable bool) *Tracker {
	p := &Tracker{bySubject: map[string]*SubjectState{}, resumable: resumable, subject: subject, literal: !strings.ContainsAny(subject, "*>")}
	p.all.Store(&[]*SubjectState{})
	return p
}

// Whole is as NewPositions was told.
func (p *Tracker) IsResumable() bool { return p.resumable }

// Epoch is the life of the stream that the positions are of, "" while it is not known.
func (p *Tracker) Epoch() string { return p.epoch }

// SetEpoch is called before a whole topic begins; of others, when the epoch is known.
func (p *Tracker) SetEpoch(epoch string) { p.epoch = epoch }

// After is a sequence up to which everything on all subjects was handed over.
func (p *Tracker) After() uint64 { return p.after.Load() }

// of returns the subject's position, a new one if it has none.
func (p *Tracker) stateOf(subject string) *SubjectState {
	if state := p.bySubject[subject]; state != nil {
		return state
	}
	added := &SubjectState{subject: subject}
	p.bySubject[subject] = added
	old := *p.all.Load()
	all := append(make([]*SubjectState, 0, len(old)+1), old...)
	all = append(all, added)
	p.all.Store(&all)
	return added
}

// LiteralSubject is the one subject that there is, "" when there may be several.
func (p *Tracker) LiteralSubject() string {
	if p.literal {
		return p.subject
	}
	return ""
}

// Last is the sequence of the last status of the subject that was let pass, 0 for none.
func (p *Tracker) Last(subject string) uint64 {
	if state := p.bySubject[subject]; state != nil {
		return state.accepted
	}
	return 0
}

// Passed is up to where nothing of the subject is to come any more.
func (p *Tracker) AcceptedUpTo(subject string) uint64 {
	return max(p.after.Load(), p.Last(subject))
}

// See judges the status of subject with sequence seq. prev is its
// Nats-Last-Sequence: the newest sequence that was still stored on the subject
// before it. That can go back, after an expiry or a purge, so only prev above
// the last position proves a hole (nats-server 2.15.2).
func (p *Tracker) Classify(subject string, seq, prev uint64) Action {
	state := p.bySubject[subject]
	switch {
	case state == nil && !p.resumable:
		return Deliver
	case seq <= p.AcceptedUpTo(subject):
		return Drop
	case prev > p.AcceptedUpTo(subject):
		return Recover
	}
	return Deliver
}

// Behind is true when the stream's newest status of subject, seq, is one that
// was not delivered.
func (p *Tracker) IsMissing(subject string, seq uint64) bool {
	state := p.bySubject[subject]
	return (state != nil || p.resumable) && seq > p.AcceptedUpTo(subject)
}

// Pass notes that the status with sequence seq passes; whoever delivers it calls
// Hand and Handed afterwards.
func (p *Tracker) Accept(subject string, seq uint64) *SubjectState {
	state := p.stateOf(subject)
	state.accepted = max(state.accepted, seq)
	return state
}

// Settle notes that nothing up to seq is left to be delivered on the subject.
func (p *Tracker) SkipTo(subject string, seq uint64) {
	state := p.Accept(subject, seq)
	state.MarkDelivered(state.accepted)
	p.version.Add(1)
}

// Hand notes that every receiver has what passed up to seq.
func (s *SubjectState) MarkDelivered(seq uint64) {
	if seq > s.delivered.Load() {
		s.delivered.Store(seq)
	}
}

// Handed notes that somebody was handed something, so that the place is another one.
func (p *Tracker) InvalidatePosition() { p.version.Add(1) }

// Known notes that everything up to seq was handed over, on whatever subject.
func (p *Tracker) MarkComplete(seq uint64) {
	if seq > p.after.Load() {
		p.after.Store(seq)
		p.version.Add(1)
	}
}

// Newest is the highest sequence that passed.
func (p *Tracker) Newest() (newest uint64) {
	for _, state := range p.bySubject {
		newest = max(newest, state.accepted)
	}
	return newest
}

// Covers is true when the topic is at least where somebody is who has everything up to
// after, and of single subjects up to what is seen: nothing comes that they have.
func (p *Tracker) Covers(after uint64, seen map[string]uint64) bool {
	complete := p.after.Load()
	if after > complete && !(p.literal && p.AcceptedUpTo(p.subject) >= after) {
		return false
	}
	for subject, seq := range seen {
		if seq > complete && seq > p.AcceptedUpTo(subject) {
			return false
		}
	}
	return true
}
