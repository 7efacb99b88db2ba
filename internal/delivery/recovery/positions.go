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
	Mend                  // something before it is missing
)

// Position is how far one literal subject is. Neither number goes back.
type Position struct {
	subject string
	// passed is the sequence of the last status that was let pass, or that was
	// stored before the topic began, or that cannot be had any more.
	passed uint64
	// handed follows passed when every receiver has been handed the status. It
	// may be read without a lock.
	handed atomic.Uint64
}

// Positions is the recovery rule: how far each literal subject of a topic is. Whoever
// owns it lets one goroutine at a time call its methods, but for After, Place and what
// is fixed when it is made: these may be called at any time.
type Positions struct {
	bySubject map[string]*Position
	whole     bool
	epoch     string
	// after is a sequence up to which everything on all subjects was handed over,
	// also on those that have no position.
	after atomic.Uint64

	subject string // the topic's
	literal bool   // it has no wildcard

	all     atomic.Pointer[[]*Position]  // what bySubject holds
	version atomic.Uint64                // changes when something was handed over
	place   atomic.Pointer[versionPlace] // the newest that was asked for
}

// NewPositions returns those of a topic of which nothing is known yet; subject is the
// topic's. A whole one is of one conversation: the stream is read when it begins, and a
// subject without a position had nothing stored. Of others the first status of each
// subject is taken as it is.
func NewPositions(subject string, whole bool) *Positions {
	p := &Positions{bySubject: map[string]*Position{}, whole: whole, subject: subject, literal: !strings.ContainsAny(subject, "*>")}
	p.all.Store(&[]*Position{})
	return p
}

// Whole is as NewPositions was told.
func (p *Positions) Whole() bool { return p.whole }

// Epoch is the life of the stream that the positions are of, "" while it is not known.
func (p *Positions) Epoch() string { return p.epoch }

// SetEpoch is called before a whole topic begins; of others, when the epoch is known.
func (p *Positions) SetEpoch(epoch string) { p.epoch = epoch }

// After is a sequence up to which everything on all subjects was handed over.
func (p *Positions) After() uint64 { return p.after.Load() }

// of returns the subject's position, a new one if it has none.
func (p *Positions) of(subject string) *Position {
	if known := p.bySubject[subject]; known != nil {
		return known
	}
	added := &Position{subject: subject}
	p.bySubject[subject] = added
	old := *p.all.Load()
	all := append(make([]*Position, 0, len(old)+1), old...)
	all = append(all, added)
	p.all.Store(&all)
	return added
}

// LiteralSubject is the one subject that there is, "" when there may be several.
func (p *Positions) LiteralSubject() string {
	if p.literal {
		return p.subject
	}
	return ""
}

// Last is the sequence of the last status of the subject that was let pass, 0 for none.
func (p *Positions) Last(subject string) uint64 {
	if known := p.bySubject[subject]; known != nil {
		return known.passed
	}
	return 0
}

// Passed is up to where nothing of the subject is to come any more.
func (p *Positions) Passed(subject string) uint64 {
	return max(p.after.Load(), p.Last(subject))
}

// See judges the status of subject with sequence seq. prev is its
// Nats-Last-Sequence: the newest sequence that was still stored on the subject
// before it. That can go back, after an expiry or a purge, so only prev above
// the last position proves a hole (nats-server 2.15.2).
func (p *Positions) See(subject string, seq, prev uint64) Action {
	known := p.bySubject[subject]
	switch {
	case known == nil && !p.whole:
		return Deliver
	case seq <= p.Passed(subject):
		return Drop
	case prev > p.Passed(subject):
		return Mend
	}
	return Deliver
}

// Behind is true when the stream's newest status of subject, seq, is one that
// was not delivered.
func (p *Positions) Behind(subject string, seq uint64) bool {
	known := p.bySubject[subject]
	return (known != nil || p.whole) && seq > p.Passed(subject)
}

// Pass notes that the status with sequence seq passes; whoever delivers it calls
// Hand and Handed afterwards.
func (p *Positions) Pass(subject string, seq uint64) *Position {
	at := p.of(subject)
	at.passed = max(at.passed, seq)
	return at
}

// Settle notes that nothing up to seq is left to be delivered on the subject.
func (p *Positions) Settle(subject string, seq uint64) {
	at := p.Pass(subject, seq)
	at.Hand(at.passed)
	p.version.Add(1)
}

// Hand notes that every receiver has what passed up to seq.
func (at *Position) Hand(seq uint64) {
	if seq > at.handed.Load() {
		at.handed.Store(seq)
	}
}

// Handed notes that somebody was handed something, so that the place is another one.
func (p *Positions) Handed() { p.version.Add(1) }

// Known notes that everything up to seq was handed over, on whatever subject.
func (p *Positions) Known(seq uint64) {
	if seq > p.after.Load() {
		p.after.Store(seq)
		p.version.Add(1)
	}
}

// Newest is the highest sequence that passed.
func (p *Positions) Newest() (newest uint64) {
	for _, at := range p.bySubject {
		newest = max(newest, at.passed)
	}
	return newest
}

// Covers is true when the topic is at least where somebody is who has everything up to
// after, and of single subjects up to what is seen: nothing comes that they have.
func (p *Positions) Covers(after uint64, seen map[string]uint64) bool {
	known := p.after.Load()
	if after > known && !(p.literal && p.Passed(p.subject) >= after) {
		return false
	}
	for subject, seq := range seen {
		if seq > known && seq > p.Passed(subject) {
			return false
		}
	}
	return true
}
