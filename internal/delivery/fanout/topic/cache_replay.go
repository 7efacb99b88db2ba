package topic

import (
	"errors"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// AddFromCache is like AddAfter, but adds s only if the replay cache can deliver all statuses
// after pos immediately. Otherwise it delivers nothing, and s must not be used again.
//
// It never resumes from an earlier epoch. Live statuses do not name theirs, so the caller has to renew the
// position, and tell the client.
func (t *Topic) AddFromCache(s *Subscription, pos streampos.Position) bool {
	if starts := t.starts.Load(); starts != nil && pos.Epoch != starts.Current() {
		t.shared.Counters.Misses.Add(1)
		return false
	}
	added, catchUp, _ := t.AddAfter(s, pos, Start{Resumes: true}) // after an error, s is not added
	if catchUp == nil {
		return added
	}
	t.shared.Counters.Misses.Add(1)
	return !t.remove(s) // a topic that was retired meanwhile has ended s like any member
}

// join adds the subscription to its topic. served is true if all missed statuses were in the
// replay cache and were delivered immediately, in a single batch.
func (c *catchUp) join(resumes bool) (added, served bool) {
	t := c.topic
	state, known := c.stateForCache()
	t.order.Lock()
	defer t.order.Unlock()
	t.reportDeletionLocked() // a restored topic opens before the node listens for changes
	if !t.add(c.sub) {
		return false, false
	}
	if resumes {
		c.reportMissedDeletionLocked()
	}
	if !known || c.rewind.Statuses > 0 || !c.receiverIsReady() {
		return true, false
	}
	more, covered := c.deliverCachedLocked(state, true)
	if served = covered && !more; served {
		c.cancel()
		c.recordCacheHit()
	}
	return true, served
}

// recordCacheHit counts a hit and schedules a check. A replay from the stream would have found
// statuses that the topic has lost, but the cache cannot.
func (c *catchUp) recordCacheHit() {
	c.topic.shared.Counters.Hits.Add(1)
	c.topic.upstream.CheckSoon()
}

// receiverIsReady reports whether the receiver can accept messages without waiting.
func (c *catchUp) receiverIsReady() bool {
	return (c.pacer == nil || c.pacer.HasRoom()) && c.sub.mayPass()
}

// stateForCache returns the stream state against which cached statuses are validated. It
// returns false if the topic has no cache or the cache cannot be used.
func (c *catchUp) stateForCache() (recovery.StreamState, bool) {
	if c.topic.cache == nil {
		return recovery.StreamState{}, false
	}
	return c.topic.shared.State()
}

// replayFromCache delivers the missed statuses from the cache, in batches paced by the
// receiver. It returns true if the receiver has caught up or the subscription has ended, and
// false if the stream must be read.
func (c *catchUp) replayFromCache() (done bool) {
	for !c.ended.Load() {
		state, known := c.stateForCache()
		if !known || !c.isCached(state) {
			break
		}
		switch err := c.waitReady(); {
		case errors.Is(err, errOutdated): // and so is state
			continue
		case err != nil:
			return c.stopOnError(err)
		}
		c.topic.order.Lock()
		more, covered := c.deliverCachedLocked(state, false)
		c.topic.order.Unlock()
		if !covered {
			break
		}
		if !more {
			c.recordCacheHit()
			return true
		}
	}
	if c.ended.Load() {
		return true
	}
	c.topic.shared.Counters.Misses.Add(1)
	return false
}

// deliverCachedLocked delivers the next batch of cached statuses after the receiver's position.
// After the last batch, the following phase starts. With allOrNothing, it delivers nothing
// unless one batch is enough. topic.order must be held.
func (c *catchUp) deliverCachedLocked(state recovery.StreamState, allOrNothing bool) (more, covered bool) {
	t := c.topic
	c.mu.Lock()
	defer c.mu.Unlock()
	missed, covered := c.missedLocked(state)
	if !covered {
		return false, false
	}
	n := 0
	if len(missed) > 0 {
		n = batchLen(len(missed), func(i int) int { return len(missed[i].Data) })
	}
	if more = n < len(missed); more && allOrNothing {
		return true, true
	}
	ms := make([]*Message, 0, n)
	for _, st := range missed[:n] {
		if m := fromCacheEntry(st, c.epoch); !c.omits(m) {
			m.basePosition = &c.start
			c.setLastSequenceLocked(m)
			ms = append(ms, m)
		}
		c.seen[st.Subject] = st.Sequence
	}
	c.deliverLocked(ms...)
	t.shared.Counters.FromCache.Add(uint64(n))
	if !more {
		c.upTo = max(c.upTo, t.tracker.After())
		c.reportEndLocked()
		c.phase = following
		c.tryGoLiveLocked()
	}
	c.publishPositionLocked()
	return more, true
}

// setLastSequenceLocked gives a cached status the Nats-Last-Sequence that a read of the stream would. In
// a history, that is the last status that the receiver got. Otherwise the stream's own value stays.
func (c *catchUp) setLastSequenceLocked(m *Message) {
	prev := c.seen[m.Subject]
	cached := m.Header.Value(headerLastSequence)
	switch {
	case cached != nil && !c.isInHistory(m):
	case prev == 0 && cached != nil:
		m.Header = m.Header.Without(headerLastSequence)
	case prev != parseSequence(cached):
		m.Header = m.Header.With(headerLastSequence, formatSequence(prev))
	}
}

// isCached reports whether the cache has every status that the receiver has missed.
func (c *catchUp) isCached(state recovery.StreamState) bool {
	c.topic.order.Lock()
	defer c.topic.order.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	_, covered := c.missedLocked(state)
	return covered
}

// missedLocked returns the cached statuses after the receiver's position. topic.order must be
// held.
func (c *catchUp) missedLocked(state recovery.StreamState) (missed []replaycache.Status, covered bool) {
	missed, covered = c.topic.missedLocked(streampos.Position{Epoch: c.epoch, After: c.upTo, Seen: c.seen}, state)
	hasDeleted := len(missed) > 0 && missed[0].Sequence <= c.deletedUpTo
	return missed, covered && !hasDeleted
}
