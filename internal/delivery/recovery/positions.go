package recovery

import (
	"strings"
	"sync/atomic"
)

// Action is the result of classifying a status.
type Action uint8

const (
	Deliver Action = iota // it is the next status
	Drop                  // it is a duplicate
	Recover               // an earlier status is missing
)

// SubjectState is the progress of one literal subject. Neither sequence ever decreases.
type SubjectState struct {
	subject string
	// accepted is the sequence of the last status that was accepted for delivery, was stored
	// before the topic started, or is no longer available.
	accepted uint64
	// delivered catches up with accepted once every receiver has the status. It may be read
	// without a lock.
	delivered atomic.Uint64
}

// Tracker records the progress of each literal subject of a topic, and classifies arriving
// statuses. Its owner must serialize calls, except for After, Position and the accessors of
// values fixed at creation, which may be called concurrently.
type Tracker struct {
	bySubject map[string]*SubjectState
	resumable bool
	epoch     string
	// after is a sequence up to which every status has been delivered, including on subjects
	// without an entry in bySubject.
	after atomic.Uint64

	subject string // the topic's subject
	literal bool   // subject has no wildcard

	all            atomic.Pointer[[]*SubjectState]   // the values of bySubject, for lock-free readers
	version        atomic.Uint64                     // incremented after each delivery
	cachedPosition atomic.Pointer[versionedPosition] // the last result of Position
}

// NewTracker returns an empty Tracker for a topic's subject. A resumable topic covers one
// conversation and reads the stream when it starts, so an unknown subject is known to have had
// no statuses. Other topics accept the first status of each subject without a check.
func NewTracker(subject string, resumable bool) *Tracker {
	p := &Tracker{bySubject: map[string]*SubjectState{}, resumable: resumable, subject: subject, literal: !strings.ContainsAny(subject, "*>")}
	p.all.Store(&[]*SubjectState{})
	return p
}

// IsResumable returns the value passed to NewTracker.
func (t *Tracker) IsResumable() bool { return t.resumable }

// Epoch returns the stream epoch to which the sequences belong, or "" if it is unknown.
func (t *Tracker) Epoch() string { return t.epoch }

// SetEpoch sets the epoch. A resumable topic calls it before it starts, and other topics when
// they learn the epoch.
func (t *Tracker) SetEpoch(epoch string) { t.epoch = epoch }

// After returns a sequence up to which every status on all subjects has been delivered.
func (t *Tracker) After() uint64 { return t.after.Load() }

// stateOf returns the subject's state, creating it if necessary.
func (t *Tracker) stateOf(subject string) *SubjectState {
	if state := t.bySubject[subject]; state != nil {
		return state
	}
	added := &SubjectState{subject: subject}
	t.bySubject[subject] = added
	old := *t.all.Load()
	all := append(make([]*SubjectState, 0, len(old)+1), old...)
	all = append(all, added)
	t.all.Store(&all)
	return added
}

// LiteralSubject returns the topic's subject, or "" if it has a wildcard.
func (t *Tracker) LiteralSubject() string {
	if t.literal {
		return t.subject
	}
	return ""
}

// Last returns the sequence of the subject's last accepted status, or 0 if there is none.
func (t *Tracker) Last(subject string) uint64 {
	if state := t.bySubject[subject]; state != nil {
		return state.accepted
	}
	return 0
}

// AcceptedUpTo returns the sequence up to which no more statuses are expected on the subject.
func (t *Tracker) AcceptedUpTo(subject string) uint64 {
	return max(t.after.Load(), t.Last(subject))
}

// Classify returns the action for the status with sequence seq. prev is its Nats-Last-Sequence:
// the last sequence still stored on the subject before it. prev can decrease after an expiry or
// a purge, so only a prev above the last accepted sequence proves a gap (nats-server 2.15.2).
func (t *Tracker) Classify(subject string, seq, prev uint64) Action {
	state := t.bySubject[subject]
	switch {
	case state == nil && !t.resumable:
		return Deliver
	case seq <= t.AcceptedUpTo(subject):
		return Drop
	case prev > t.AcceptedUpTo(subject):
		return Recover
	}
	return Deliver
}

// IsMissing reports whether the stored status with sequence seq has not been accepted yet.
func (t *Tracker) IsMissing(subject string, seq uint64) bool {
	state := t.bySubject[subject]
	return (state != nil || t.resumable) && seq > t.AcceptedUpTo(subject)
}

// Accept records that the status with sequence seq is accepted for delivery. After delivering
// it, the caller must call MarkDelivered and InvalidatePosition.
func (t *Tracker) Accept(subject string, seq uint64) *SubjectState {
	state := t.stateOf(subject)
	state.accepted = max(state.accepted, seq)
	return state
}

// SkipTo records that nothing up to seq remains to be delivered on the subject.
func (t *Tracker) SkipTo(subject string, seq uint64) {
	state := t.Accept(subject, seq)
	state.MarkDelivered(state.accepted)
	t.version.Add(1)
}

// MarkDelivered records that every receiver has the subject's statuses up to seq.
func (s *SubjectState) MarkDelivered(seq uint64) {
	if seq > s.delivered.Load() {
		s.delivered.Store(seq)
	}
}

// InvalidatePosition discards the cached position after a delivery.
func (t *Tracker) InvalidatePosition() { t.version.Add(1) }

// MarkComplete records that every status up to seq has been delivered, on all subjects.
func (t *Tracker) MarkComplete(seq uint64) {
	if seq > t.after.Load() {
		t.after.Store(seq)
		t.version.Add(1)
	}
}

// Newest returns the highest accepted sequence.
func (t *Tracker) Newest() (newest uint64) {
	for _, state := range t.bySubject {
		newest = max(newest, state.accepted)
	}
	return newest
}

// Covers reports whether the topic has reached the position given by after and seen, so that a
// receiver at that position cannot get a duplicate.
func (t *Tracker) Covers(after uint64, seen map[string]uint64) bool {
	complete := t.after.Load()
	if after > complete && !(t.literal && t.AcceptedUpTo(t.subject) >= after) {
		return false
	}
	for subject, seq := range seen {
		if seq > complete && seq > t.AcceptedUpTo(subject) {
			return false
		}
	}
	return true
}
