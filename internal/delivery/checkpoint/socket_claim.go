package checkpoint

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxSkippedRefs is how many refs a client may use up between two sockets, for messages that
	// were lost or never sent.
	maxSkippedRefs = 256
	// probeTimeout is how long an open socket may take to answer a probe or to close.
	probeTimeout = 2500 * time.Millisecond
	// promptReturn is the time within which a visible page reconnects.
	promptReturn = 30 * time.Second
)

// Claimed is what a new socket takes over.
type Claimed struct {
	Channels Channels // nil if no socket fits
	// HadLeft is true if the page closed its previous socket itself.
	HadLeft bool
	// MayBeFresh is true if the new socket could as well be that of a freshly loaded page.
	MayBeFresh bool
	// IsForgotten is true if no socket fits, although the refs are not those of a freshly loaded page.
	IsForgotten bool
}

// Claim returns the channels of the client's previous socket, which must have joined c.
// firstRef is the first ref on the new socket.
//
// A Phoenix client numbers its messages with one counter for the life of the page. A reconnect
// therefore continues above the previous socket's last ref, usually by exactly one, while a
// fresh page starts again below it. If several sockets fit, the result covers all of them, so
// that no tab misses a status.
//
// A socket that fits but is still open may belong to another tab, be about to close, or have
// lost its client or node. Claim probes it, and may block for probeTimeout.
func (k *Socket) Claim(ctx context.Context, c status.ConversationID, firstRef uint64) Claimed {
	for ctx.Err() == nil {
		claimed, changed, wait := k.tryClaim(c, firstRef)
		if changed == nil {
			return claimed
		}
		select {
		case <-changed:
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return Claimed{}
}

// tryClaim returns the result of Claim, or what to wait for before the next attempt.
func (k *Socket) tryClaim(c status.ConversationID, firstRef uint64) (_ Claimed, changed <-chan struct{}, wait time.Duration) {
	s := k.store
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	continued := filterSockets(s.sockets.byUser[k.entry.key.User], func(e *socketEntry) bool {
		refsContinue := e.lastRef < firstRef && firstRef-e.lastRef-1 <= maxSkippedRefs
		mayBeGone := !e.isOpen() || e.answeredAt.Before(k.openedAt)
		return e.hasClient(k.client) && refsContinue && mayBeGone
	})
	fitting := filterSockets(continued, func(e *socketEntry) bool {
		_, joined := e.channels[c]
		return joined
	})
	for _, e := range fitting {
		if !e.isOpen() {
			continue
		}
		if e.probedAt.Before(k.openedAt) {
			s.probeLocked(e, now)
		}
		if left := probeTimeout - now.Sub(e.probedAt); left > 0 {
			if e.changed == nil {
				e.changed = make(chan struct{})
			}
			changed = e.changed
			wait = left
		}
	}
	if changed != nil {
		return Claimed{}, changed, wait
	}
	if len(fitting) == 0 {
		isKnown := slices.ContainsFunc(continued, func(e *socketEntry) bool { return e.lastRef+1 == firstRef })
		return Claimed{IsForgotten: firstRef > maxFreshRef && !isKnown}, nil, 0
	}
	return s.claimLocked(fitting, firstRef), nil, 0
}

func (s *Store) probeLocked(e *socketEntry, now time.Time) {
	e.probedAt = now
	if e.probe != nil {
		go e.probe()
		return
	}
	e.sendProbe = true
	s.broadcastSocketLocked(e)
}

// claimLocked merges the channels of the likeliest sockets. It deletes them only when each has a
// certain successor, so that a wrong guess takes nothing from the tab that returns later.
func (s *Store) claimLocked(fitting []*socketEntry, firstRef uint64) Claimed {
	chosen, mayBeFresh := predecessors(fitting, firstRef)
	hadLeft := len(filterSockets(chosen, (*socketEntry).isLeft)) == len(chosen)
	merged := Channels{}
	settled := true
	for _, e := range chosen {
		for c, ch := range e.channels {
			merged[c] = merged[c].merge(c, ch)
		}
		settled = settled && e.claims+1 >= len(chosen)
	}
	for _, e := range chosen {
		if settled && e.lastRef+1 == firstRef {
			s.deleteSocketLocked(e)
			continue
		}
		state := e.socketState
		state.claims++
		state.spent = settled
		state.closedAt = e.endedAt()
		s.changeSocketLocked(e, state, true)
	}
	return Claimed{Channels: merged, HadLeft: hadLeft, MayBeFresh: mayBeFresh}
}

// likeliest returns the lost sockets whose last ref directly precedes firstRef, or else all that
// still lack a successor.
func likeliest(fitting []*socketEntry, firstRef uint64) []*socketEntry {
	exact := filterSockets(fitting, func(e *socketEntry) bool { return e.lastRef+1 == firstRef })
	waiting := filterSockets(fitting, func(e *socketEntry) bool { return e.lastRef+1 != firstRef && !e.spent })
	switch {
	case slices.ContainsFunc(exact, (*socketEntry).justEnded):
		return withoutAbandoned(exact)
	case len(exact) > 0: // an old socket may match by chance
		return append(exact, filterSockets(waiting, (*socketEntry).justEnded)...)
	case len(waiting) > 0:
		return withoutAbandoned(waiting)
	}
	return withoutAbandoned(fitting)
}

// endedAt returns when the socket closed, or got the probe that it has not answered.
func (e *socketEntry) endedAt() time.Time { return cmp.Or(e.closedAt, e.probedAt) }

func (e *socketEntry) justEnded() bool { return time.Since(e.endedAt()) <= promptReturn }

// withoutAbandoned prefers sockets that have just closed to those whose pages could have
// reconnected earlier but did not.
func withoutAbandoned(all []*socketEntry) []*socketEntry {
	newest := slices.MaxFunc(all, byClosingTime)
	if newest.isOpen() || !newest.justEnded() {
		return all
	}
	return filterSockets(all, func(e *socketEntry) bool {
		closedWithNewest := !e.closedAt.Before(newest.openedAt) && newest.closedAt.Sub(e.closedAt) <= promptReturn
		return e == newest || e.isOpen() || closedWithNewest
	})
}

// merge returns a channel that misses nothing of either. A category that only one of them has
// keeps its own position.
func (ch Channel) merge(c status.ConversationID, other Channel) Channel {
	if len(ch.Categories) == 0 {
		return other
	}
	if len(other.Categories) == 0 {
		return ch
	}
	lower := streampos.Lower(ch.Position, other.Position)
	merged := Channel{Position: streampos.Position{Epoch: lower.Epoch, After: lower.After, Seen: map[string]uint64{}}}
	merged.AtStart = ch.AtStart || other.AtStart
	for _, from := range []Channel{ch, other} {
		for _, name := range from.Categories {
			subject := status.Subject(c, name)
			seq := lower.At(subject)
			if !slices.Contains(merged.Categories, name) {
				merged.Categories = append(merged.Categories, name)
				seq = from.Position.At(subject)
			}
			if lower.Epoch == from.Position.Epoch {
				merged.Position.Seen[subject] = seq
			}
		}
	}
	// A rejoin drops the Params that it does not name, so they exclude what a tab has pushed.
	for _, name := range slices.Concat(ch.Params, other.Params) {
		shared := slices.Contains(ch.Params, name) && slices.Contains(other.Params, name)
		wanted := shared || slices.Contains(merged.Categories, name)
		pushed := ch.Pushed(name) || other.Pushed(name)
		if wanted && !pushed && !slices.Contains(merged.Params, name) {
			merged.Params = append(merged.Params, name)
		}
	}
	if slices.Equal(ch.First, other.First) {
		merged.First = ch.First
	}
	if len(ch.Merged) == 0 {
		ch.Merged = [][]status.Category{ch.Categories}
	}
	merged.Merged = append(slices.Clip(ch.Merged), other.Categories)
	return merged
}

// Pushed reports whether the category was subscribed after the join.
func (ch Channel) Pushed(name status.Category) bool {
	return slices.Contains(ch.Categories, name) && !slices.Contains(ch.Params, name)
}
