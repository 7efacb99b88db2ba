package topic

import (
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// addToCacheLocked adds an accepted message to the replay cache. order must be held.
func (t *Topic) addToCacheLocked(m *Message) {
	if t.cache == nil || m.Sequence == 0 {
		return
	}
	t.cache.Add(toCacheEntry(m))
	if t.shared.CacheStore.OverLimit() {
		t.shared.TrimCache()
	}
}

// skipCacheLocked records that the cache does not cover the subject up to upTo. order must be
// held.
func (t *Topic) skipCacheLocked(subject string, upTo uint64) {
	if t.cache != nil {
		t.cache.Skip(subject, upTo)
	}
}

// invalidateCacheLocked clears the cache and records that it does not cover any subject up to
// upTo. order must be held.
func (t *Topic) invalidateCacheLocked(upTo uint64) {
	if t.cache != nil {
		t.cache.Invalidate(upTo)
	}
}

// startCacheLocked starts caching after the statuses already stored or removed by retention,
// and adds b.Stored. order must be held.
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
	t.cache.Reset(b.State.FirstOf(t.subject)-1, floors)
	for _, st := range b.Stored {
		if st.Sequence <= b.UpTo { // later statuses arrive live
			t.addToCacheLocked(replayedMessage(st, 0))
		}
	}
}

// SuspendCache clears the replay cache and disables it until ResumeCache.
func (t *Topic) SuspendCache() {
	t.order.Lock()
	defer t.order.Unlock()
	t.CloseCache()
}

// ResumeCache enables caching for statuses after last, the stream's last sequence, if allowed
// returns true.
func (t *Topic) ResumeCache(last uint64, allowed func() bool) {
	t.order.Lock()
	defer t.order.Unlock()
	if allowed() && t.cache != nil {
		t.cache.Reset(max(last, t.tracker.Newest()), nil)
	}
}

// CloseCache frees the replay cache of a topic that is no longer reachable.
func (t *Topic) CloseCache() {
	if t.cache != nil {
		t.cache.Close()
	}
}

// missedLocked returns the cached statuses after p. order must be held.
func (t *Topic) missedLocked(p streampos.Position, state recovery.StreamState) (missed []replaycache.Status, covered bool) {
	// A position from another epoch, or beyond the last sequence, does not belong to this
	// stream.
	if p.Epoch != t.tracker.Epoch() || state.Epoch != t.tracker.Epoch() || p.Highest() > max(state.Last, t.tracker.Newest()) {
		return nil, false
	}
	return t.cache.After(replaycache.Query{After: p.After, Seen: p.Seen, First: state.FirstOf(t.subject), PerSubject: state.PerSubject})
}

// ReadCache returns the cached statuses after pos, in order. It returns false unless the cache
// has all of them, up to the sequences in newest.
func (t *Topic) ReadCache(pos streampos.Position, state recovery.StreamState, newest map[string]uint64) ([]recovery.StoredStatus, bool) {
	t.order.Lock()
	defer t.order.Unlock()
	if !t.hasAcceptedLocked(newest) {
		return nil, false
	}
	missed, covered := t.missedLocked(pos, state)
	if !covered {
		return nil, false
	}
	all := make([]recovery.StoredStatus, len(missed))
	for i, st := range missed {
		if all[i], covered = storedStatusOf(st); !covered {
			return nil, false
		}
	}
	return all, true
}

// hasAcceptedLocked reports whether none of the sequences is still in flight, or lost. order must be held.
func (t *Topic) hasAcceptedLocked(newest map[string]uint64) bool {
	for subject, seq := range newest {
		if t.tracker.IsMissing(subject, seq) {
			return false
		}
	}
	return true
}
