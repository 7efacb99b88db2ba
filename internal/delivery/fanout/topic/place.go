package topic

import (
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Place is that of all who receive from the topic itself. It is not ok for one that is
// not whole.
func (t *Topic) Place() (p streampos.Position, ok bool) {
	if t.IsWhole() {
		return t.at.Place(), true
	}
	return streampos.Position{}, false
}

// Beginning is where a topic begins.
type Beginning struct {
	State  recovery.StreamState // read behind what follows
	Last   map[string]uint64    // the newest sequences of its subjects
	UpTo   uint64               // that is all there is up to it
	From   uint64               // not 0: what was stored from there on is known,
	Stored []recovery.Stored    // and is this
}

// Begin takes what is stored as where a whole topic begins, and lets pass what has come.
func (t *Topic) Begin(b Beginning) {
	t.order.Lock()
	t.at.SetEpoch(b.State.Epoch)
	t.settleLocked(&recovery.Gap{Last: b.Last, UpTo: b.UpTo})
	t.startTailLocked(b)
	waiting := len(t.waiting) > 0 || t.lost
	t.mending = waiting
	t.order.Unlock()
	if waiting {
		t.shared.Begin(t.mend)
	}
}

// IsOther is true when the topic's positions are not of the epoch of now. One that
// has not read the stream when it began takes it from here.
func (t *Topic) IsOther(now string) bool {
	if t.at.Whole() {
		return t.at.Epoch() != "" && t.at.Epoch() != now
	}
	t.order.Lock()
	defer t.order.Unlock()
	if t.at.Epoch() == "" {
		t.at.SetEpoch(now)
	}
	return t.at.Epoch() != now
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
