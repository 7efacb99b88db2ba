package topic

import (
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Place is that of all who receive from the topic itself. It is not ok for one that is
// not whole.
func (t *Topic) Position() (p streampos.Position, ok bool) {
	if t.IsResumable() {
		return t.tracker.Position(), true
	}
	return streampos.Position{}, false
}

// Beginning is where a topic begins.
type InitialState struct {
	State  recovery.StreamState    // read behind what follows
	Last   map[string]uint64       // the newest sequences of its subjects
	UpTo   uint64                  // that is all there is up to it
	From   uint64                  // not 0: what was stored from there on is known,
	Stored []recovery.StoredStatus // and is this
}

// Begin takes what is stored as where a whole topic begins, and lets pass what has come.
func (t *Topic) Start(b InitialState) {
	t.order.Lock()
	t.tracker.SetEpoch(b.State.Epoch)
	t.closeGapLocked(&recovery.Gap{Last: b.Last, UpTo: b.UpTo})
	t.startCacheLocked(b)
	waiting := len(t.waiting) > 0 || t.needsCheck
	t.recovering = waiting
	t.order.Unlock()
	if waiting {
		t.shared.Go(t.recoverGaps)
	}
}

// IsOther is true when the topic's positions are not of the epoch of now. One that
// has not read the stream when it began takes it from here.
func (t *Topic) IsFromOtherEpoch(epoch string) bool {
	if t.tracker.IsResumable() {
		return t.tracker.Epoch() != "" && t.tracker.Epoch() != epoch
	}
	t.order.Lock()
	defer t.order.Unlock()
	if t.tracker.Epoch() == "" {
		t.tracker.SetEpoch(epoch)
	}
	return t.tracker.Epoch() != epoch
}

// Retire ends every subscription of a topic that nobody finds any more, and tells them
// why.
func (t *Topic) Retire(reason string) {
	t.mu.Lock()
	t.retired = true // who has found it before does not join
	t.mu.Unlock()
	t.order.Lock()
	all := t.clear()
	t.order.Unlock()
	for _, s := range all {
		t.upstream.Leave()
		s.end(reason)
	}
}
