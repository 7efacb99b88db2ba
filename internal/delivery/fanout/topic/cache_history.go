package topic

import (
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/status"
)

// ExtendCache adds what a history has read, so that the next one need not read it again.
func (t *Topic) ExtendCache(span recovery.Span) {
	entries := make([]replaycache.Status, len(span.Messages))
	last := map[string]uint64{}
	for i, st := range span.Messages {
		entries[i] = toCacheEntry(replayedMessage(st, last[st.Subject]))
		last[st.Subject] = st.Sequence
	}
	t.order.Lock()
	defer t.order.Unlock()
	if span.Epoch != t.tracker.Epoch() {
		return
	}
	t.cache.Extend(replaycache.Span{After: span.After, UpTo: span.UpTo, Statuses: entries, IsAll: span.IsAll})
	if t.shared.CacheStore.OverLimit() {
		t.shared.TrimCache()
	}
}

// ReadCacheBackward visits the cached statuses, newest first, until visit returns false. It visits
// none unless the cache has the sequences in newest. isAll is true if it has visited all that the
// stream has.
func (t *Topic) ReadCacheBackward(
	epoch string, state recovery.StreamState, newest map[string]uint64, visit func(recovery.StoredStatus) bool,
) (isAll bool) {
	var cached []replaycache.Status
	t.order.Lock()
	if t.hasAcceptedLocked(newest) {
		cached, isAll = t.newestCachedLocked(epoch, state)
	}
	t.order.Unlock()
	for _, entry := range slices.Backward(cached) {
		st, ok := storedStatusOf(entry)
		if !ok || !visit(st) {
			return false
		}
	}
	return isAll
}

// newestCachedLocked is like Cache.Newest, without the statuses of a deleted conversation. order must
// be held.
func (t *Topic) newestCachedLocked(epoch string, state recovery.StreamState) (cached []replaycache.Status, isAll bool) {
	if epoch != t.tracker.Epoch() || state.Epoch != epoch {
		return nil, false
	}
	cached, isAll = t.cache.Newest(state.FirstOf(t.subject), state.PerSubject)
	c, _ := status.ConversationOf(t.subject)
	deleted := t.deletion.cutoff.Statuses
	if t.shared.Cutoffs != nil {
		deleted = max(deleted, t.shared.Cutoffs(c).LastCovered())
	}
	if len(cached) > 0 && cached[0].Sequence <= deleted {
		return nil, false
	}
	return cached, isAll
}
