package latest

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

// This file lists a feed's conversations if tokens give access to them: the ids in the claim, and the
// conversations with a stored status that its prefixes match.

func (h *Hub) usesClaims() bool { return h.deps.Stored != nil }

// claimed returns the conversations of the feed's token, and when each was last active, if that is known.
// Of those that prefixes match, it returns the maxHistoryRanked most recent.
func (f *Feed) claimed() (ids []status.ConversationID, active []time.Time, err error) {
	named, prefixes := f.req.Claim().Split()
	f.named = named
	f.watchPrefixes(prefixes) // before the read, so that no new conversation falls in between
	matched, err := f.hub.stored.withPrefixes(f.hub.tasks.Context(), prefixes, f.hub.deps.Stored)
	if err != nil {
		return nil, nil, err
	}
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

// dropIfOnlyMatchedLocked takes an entry that had no stored status at readAt, because its statuses were
// deleted or have expired. Unless the claim names it, the next listing leaves it out.
func (f *Feed) dropIfOnlyMatchedLocked(e *entry, readAt time.Time) {
	if !f.hub.usesClaims() || slices.Contains(f.named, e.id) {
		return
	}
	f.hub.stored.forget(e.id, readAt)
	f.relist = true
	e.held = !e.announced // a live status ends this
}

// StoredFunc returns the conversations that have a stored status.
type StoredFunc func(context.Context) (map[status.ConversationID]struct{}, error)
