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
func (t *Topic) addToCacheLocked(m *Message) {
	if t.cache == nil || m.Sequence == 0 {
		return
	}
	t.cache.Add(toCacheEntry(m))
	if t.shared.CacheStore.OverLimit() {
		t.shared.TrimCache()
	}
}

// skipLocked says that nothing of the subject up to the sequence is remembered; order is
// held.
func (t *Topic) skipCacheLocked(subject string, upTo uint64) {
	if t.cache != nil {
		t.cache.Skip(subject, upTo)
	}
}

// forgetLocked says that nothing up to the sequence is remembered; order is held.
func (t *Topic) invalidateCacheLocked(upTo uint64) {
	if t.cache != nil {
		t.cache.Invalidate(upTo)
	}
}

// startTailLocked begins to remember behind what is stored, and what was dropped; order is
// held. What was read back from b.From on is remembered.
func (t *Topic) startCacheLocked(b InitialState) {
	if t.cache == nil || !t.upstream.MayCache() {
		return
	}
	floors := b.Last
	if b.From > 0 {
		floors = make(map[string]uint64, len(b.Last))
		for subject, seq := range b.Last {
			floors[subject] = min(seq, b.From-1)
		}
	}
	t.cache.Reset(b.State.First-1, floors)
	for _, st := range b.Stored {
		if st.Sequence <= b.UpTo { // what is later comes by itself
			t.addToCacheLocked(replayedMessage(st))
		}
	}
}

// Forget has the topic remember nothing until RememberAgain.
func (t *Topic) SuspendCache() {
	t.order.Lock()
	defer t.order.Unlock()
	t.cache.Close()
}

// RememberAgain has the topic remember what comes behind the sequence, the stream's last
// one, if that is still wanted.
func (t *Topic) ResumeCache(last uint64, allowed func() bool) {
	t.order.Lock()
	defer t.order.Unlock()
	if allowed() {
		t.cache.Reset(max(last, t.tracker.Newest()), nil)
	}
}

// End lets go of what is remembered; nobody finds the topic any more.
func (t *Topic) CloseCache() {
	if t.cache != nil {
		t.cache.Close()
	}
}

// missedLocked is what is remembered behind the place; order is held.
func (t *Topic) missedLocked(p streampos.Position, state recovery.StreamState) (missed []replaycache.Status, covered bool) {
	// A place of another epoch, or beyond the end, is one of other data.
	if p.Epoch != t.tracker.Epoch() || state.Epoch != t.tracker.Epoch() || p.Highest() > max(state.Last, t.tracker.Newest()) {
		return nil, false
	}
	return t.cache.After(replaycache.Query{After: p.After, Seen: p.Seen, First: state.First, PerSubject: state.PerSubject})
}

// Recall returns what is stored behind the place, in order, if the topic remembers it
// all, up to the newest sequence that the stream has of each subject.
func (t *Topic) ReadCache(pos streampos.Position, state recovery.StreamState, newest map[string]uint64) ([]recovery.StoredStatus, bool) {
	t.order.Lock()
	defer t.order.Unlock()
	for subject, seq := range newest {
		if t.tracker.IsMissing(subject, seq) {
			return nil, false // it is on its way, or lost
		}
	}
	missed, covered := t.missedLocked(pos, state)
	if !covered {
		return nil, false
	}
	all := make([]recovery.StoredStatus, len(missed))
	for i, st := range missed {
		h := nats.Header(natsproto.Header(st.Header).Map())
		storedAt, err := time.Parse(time.RFC3339Nano, h.Get(headerTime))
		if err != nil {
			return nil, false
		}
		for _, name := range []string{headerSequence, headerLastSequence, headerTime} {
			delete(h, name)
		}
		all[i] = recovery.StoredStatus{Subject: st.Subject, Sequence: st.Sequence, Time: storedAt, Header: h, Data: st.Data}
	}
	return all, true
}
