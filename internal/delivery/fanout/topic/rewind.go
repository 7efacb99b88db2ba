package topic

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// rewindPosition moves the position back by c.rewind, before anything is delivered. If it has to read
// the stream for that, it also delivers what it has read. It returns false if the subscription has ended.
func (c *catchUp) rewindPosition() bool {
	if start, hasOlder, ok := c.findStartInCache(); ok {
		c.startAt(start, hasOlder)
		return true
	}
	shared := c.topic.shared
	var failingSince time.Time
	for failures := 1; ; failures++ {
		search := shared.Reader.Search(c.topic.subject, c.start, c.rewind)
		err := c.seek(search)
		if failures == 1 {
			failingSince = time.Now()
		}
		switch {
		case err == nil:
			c.startAt(search.Start(), search.HasOlder())
			return c.deliverFound(search)
		case c.stopOnError(err):
			return false
		case errors.Is(err, errOutdated):
			failures = 0
			continue
		case errors.Is(err, recovery.ErrAheadOfStream): // the replay reports the reset, and sends everything
			return true
		case shared.ShouldGiveUp(failingSince, failures):
			c.fail(err)
			return false
		}
		shared.Backoff(c.ctx.Done(), failures)
	}
}

// findStartInCache returns the result of a search, if the replay cache has all that it would read.
func (c *catchUp) findStartInCache() (start streampos.Position, hasOlder, ok bool) {
	t := c.topic
	state, known := c.stateForCache()
	t.order.Lock()
	defer t.order.Unlock()
	if !known || !t.tracker.Covers(c.start.After, c.start.Seen) {
		return start, false, false
	}
	cached, isAll := t.newestCachedLocked(c.start.Epoch, state)
	end := c.start.Highest()
	start = streampos.Position{Epoch: c.start.Epoch, After: c.start.After}
	missing := c.rewind.Statuses
	for _, st := range slices.Backward(cached) {
		if st.Sequence > end || !c.rewind.Selects(c.rewindCandidate(st)) {
			continue
		}
		if missing == 0 {
			return start, true, true
		}
		missing--
		start.After = st.Sequence - 1
	}
	start.After = min(start.After, c.start.After)                                               // a status that the topic has lost may follow that
	mayHaveGap := state.FirstOf(t.subject) > state.First || len(cached) == 0 && state.First > 1 // only a search can tell
	return start, false, isAll && !mayHaveGap
}

// rewindCandidate converts a cache entry for Rewind.Selects. Only a scope needs its time.
func (c *catchUp) rewindCandidate(st replaycache.Status) recovery.StoredStatus {
	candidate := recovery.StoredStatus{Subject: st.Subject, Header: st.Header, Data: st.Data}
	if c.rewind.Scope != nil {
		candidate.Time = storedAt(st.Header)
	}
	return candidate
}

func (c *catchUp) seek(search recovery.Search) error {
	for done := false; !done; {
		if err := c.waitReady(); err != nil { // or a client that does not read could make many searches keep their results
			return err
		}
		err := c.inReadSlot(func(ctx context.Context) (err error) {
			done, err = search.Seek(ctx)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// deliverFound delivers the statuses that the search has kept, and leaves the rest to the replay. It
// returns false if the subscription has ended.
func (c *catchUp) deliverFound(search recovery.Search) bool {
	for search.InMemory() {
		page, err := search.Next(c.ctx)
		if err == nil {
			err = c.deliverPage(page)
		}
		if err != nil {
			return !c.stopOnError(err)
		}
	}
	return true
}

func (c *catchUp) startAt(start streampos.Position, hasOlder bool) {
	c.sub.hasOlder.Store(hasOlder)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.start = start
	c.startAfter = start.After
	c.upTo = start.After
	clear(c.seen)
	c.publishPositionLocked()
}

// isInHistory reports whether m precedes the position from which the subscription has gone back.
func (c *catchUp) isInHistory(m *Message) bool {
	return c.rewind.Statuses > 0 && m.Sequence <= c.sub.start.Highest()
}

// omits reports whether m is a delta that the rewind leaves out.
func (c *catchUp) omits(m *Message) bool {
	return c.rewind.WithoutDeltas && c.isInHistory(m) && natsproto.IsDelta(m.Header, m.Data)
}
