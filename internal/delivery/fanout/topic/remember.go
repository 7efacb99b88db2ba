package topic

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// rememberLocked keeps a message that passes for those who come back; order is held.
func (t *Topic) rememberLocked(m *Message) {
	if t.tail == nil || m.Sequence == 0 {
		return
	}
	t.tail.Add(remembered(m))
	if t.shared.Tails.Over() {
		t.shared.MakeRoom()
	}
}

// skipLocked says that nothing of the subject up to the sequence is remembered; order is
// held.
func (t *Topic) skipLocked(subject string, upTo uint64) {
	if t.tail != nil {
		t.tail.Skip(subject, upTo)
	}
}

// forgetLocked says that nothing up to the sequence is remembered; order is held.
func (t *Topic) forgetLocked(upTo uint64) {
	if t.tail != nil {
		t.tail.Forget(upTo)
	}
}

// startTailLocked begins to remember behind what is stored, and what was dropped; order is
// held. What was read back from b.From on is remembered.
func (t *Topic) startTailLocked(b Beginning) {
	if t.tail == nil || !t.upstream.MayRemember() {
		return
	}
	floors := b.Last
	if b.From > 0 {
		floors = make(map[string]uint64, len(b.Last))
		for subject, seq := range b.Last {
			floors[subject] = min(seq, b.From-1)
		}
	}
	t.tail.Begin(b.State.First-1, floors)
	for _, st := range b.Stored {
		if st.Sequence <= b.UpTo { // what is later comes by itself
			t.rememberLocked(replayedMessage(st))
		}
	}
}

// Forget has the topic remember nothing until RememberAgain.
func (t *Topic) Forget() {
	t.order.Lock()
	defer t.order.Unlock()
	t.tail.Close()
}

// RememberAgain has the topic remember what comes behind the sequence, the stream's last
// one, if that is still wanted.
func (t *Topic) RememberAgain(last uint64, wanted func() bool) {
	t.order.Lock()
	defer t.order.Unlock()
	if wanted() {
		t.tail.Begin(max(last, t.at.Newest()), nil)
	}
}

// End lets go of what is remembered; nobody finds the topic any more.
func (t *Topic) End() {
	if t.tail != nil {
		t.tail.Close()
	}
}

// missedLocked is what is remembered behind the place; order is held.
func (t *Topic) missedLocked(p streampos.Position, state recovery.StreamState) (missed []replaycache.Status, covered bool) {
	// A place of another epoch, or beyond the end, is one of other data.
	if p.Epoch != t.at.Epoch() || state.Epoch != t.at.Epoch() || p.Highest() > max(state.Last, t.at.Newest()) {
		return nil, false
	}
	return t.tail.After(replaycache.Query{After: p.After, Seen: p.Seen, First: state.First, PerSubject: state.PerSubject})
}

// Recall returns what is stored behind the place, in order, if the topic remembers it
// all, up to the newest sequence that the stream has of each subject.
func (t *Topic) Recall(place streampos.Position, state recovery.StreamState, newest map[string]uint64) ([]recovery.Stored, bool) {
	t.order.Lock()
	defer t.order.Unlock()
	for subject, seq := range newest {
		if t.at.Behind(subject, seq) {
			return nil, false // it is on its way, or lost
		}
	}
	missed, covered := t.missedLocked(place, state)
	if !covered {
		return nil, false
	}
	all := make([]recovery.Stored, len(missed))
	for i, st := range missed {
		h := nats.Header(natsproto.Header(st.Header).Map())
		at, err := time.Parse(time.RFC3339Nano, h.Get(headerTime))
		if err != nil {
			return nil, false
		}
		for _, name := range []string{headerSequence, headerLastSequence, headerTime} {
			delete(h, name)
		}
		all[i] = recovery.Stored{Subject: st.Subject, Sequence: st.Sequence, Time: at, Header: h, Data: st.Data}
	}
	return all, true
}
