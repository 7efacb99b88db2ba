package latest

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

// This file lists a feed's conversations if tokens give access to them: the ids in the claim, and the
// conversations with a stored status or a run that its prefixes match.

func (h *Hub) usesClaims() bool { return h.deps.Stored != nil }

// claimed returns the conversations of the feed's token, and when each was last active, if that is known.
// Of those that prefixes match, it returns the maxHistoryRanked most recent.
func (f *Feed) claimed() (ids []status.ConversationID, active []time.Time, err error) {
	claim := f.req.Claim()
	named, prefixes := claim.Split()
	f.named = named
	f.watchPrefixes(prefixes) // before the read, so that no new conversation falls in between
	matched, err := f.hub.storedWithPrefixes(prefixes)
	if err != nil {
		return nil, nil, err
	}
	isRevoked := func(c status.ConversationID) bool { return claim.IsRevokedBy(f.hub.deps.DeletedUntil(c)) }
	named = slices.DeleteFunc(slices.Clone(named), isRevoked)
	matched = slices.DeleteFunc(matched, func(c storedConversation) bool { return isRevoked(c.id) })
	slices.SortStableFunc(matched, func(a, b storedConversation) int { return cmp.Compare(b.activeAt, a.activeAt) })
	listed := map[status.ConversationID]bool{}
	add := func(c storedConversation) {
		if !listed[c.id] {
			listed[c.id] = true
			ids = append(ids, c.id)
			active = append(active, time.Unix(0, c.activeAt))
		}
	}
	for _, id := range named {
		add(storedConversation{id: id})
	}
	for _, c := range matched[:min(len(matched), maxHistoryRanked)] {
		add(c)
	}
	return ids, active, nil
}

func (h *Hub) storedWithPrefixes(prefixes []string) ([]storedConversation, error) {
	if len(prefixes) == 0 {
		return nil, nil
	}
	if err := h.stored.load(h.tasks.Context(), h.deps.Stored, h.readWithRuns); err != nil {
		return nil, err
	}
	return h.stored.withPrefixes(prefixes), nil
}

func (h *Hub) readWithRuns(ctx context.Context) ([]status.ConversationID, error) {
	ctx, cancel := context.WithTimeout(ctx, summaryTimeout)
	defer cancel()
	return h.deps.WithRuns(ctx)
}

// completeStored adds the conversations with runs, if the index was loaded while runs were unavailable.
func (h *Hub) completeStored(ctx context.Context) {
	if !h.usesClaims() || !h.stored.lacksRuns() {
		return
	}
	ids, err := h.readWithRuns(ctx)
	if err != nil {
		return // the next tick tries again
	}
	h.stored.addRuns(ids)
	h.mu.RLock()
	defer h.mu.RUnlock()
	h.eachFeedLocked((*Feed).relistSoon)
}

// watchPrefixes makes the hub report new conversations under exactly these prefixes.
func (f *Feed) watchPrefixes(prefixes []string) {
	if slices.Equal(prefixes, f.prefixes) {
		return
	}
	h := f.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, prefix := range f.prefixes {
		h.prefixes.remove(prefix, f)
	}
	for _, prefix := range prefixes {
		h.prefixes.add(prefix, f)
	}
	f.prefixes = prefixes
}

// noteStoredLocked takes a live status's conversation. h.mu must be held for reading.
func (h *Hub) noteStoredLocked(c status.ConversationID) {
	if !h.usesClaims() || !h.stored.note(c) {
		return
	}
	for length := range len(c) + 1 {
		for _, f := range h.prefixes[string(c[:length])] {
			f.relistSoon()
		}
	}
}

// emptyMatches returns the conversations that only a prefix puts into the feed, and that have neither a
// status, according to hasStatus, nor a run. While runs are unavailable, it returns none.
func (f *Feed) emptyMatches(ids []status.ConversationID, hasStatus func(status.ConversationID) bool) (empty []status.ConversationID) {
	if !f.hub.usesClaims() {
		return nil
	}
	ids = slices.DeleteFunc(slices.Clone(ids), func(c status.ConversationID) bool {
		return hasStatus(c) || slices.Contains(f.named, c)
	})
	if len(ids) == 0 {
		return nil
	}
	found, err := f.hub.readSummaries(f.ctx, ids, false)
	if err != nil {
		return nil
	}
	for i, c := range ids {
		if !found[i].HasRuns() {
			empty = append(empty, c)
		}
	}
	return empty
}

// dropLocked makes the next listing leave out an entry that was among the emptyMatches at readAt.
func (f *Feed) dropLocked(e *entry, readAt time.Time) {
	f.hub.stored.forget(e.id, readAt)
	f.relist = true
	e.held = !e.announced // a live status ends this
}

// StoredFunc returns the conversations that have a stored status.
type StoredFunc func(context.Context) (map[status.ConversationID]struct{}, error)
