package topic

import (
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// enter makes the subscription a member of its topic. If the topic remembers all that
// it has missed, and that is not much, it is handed that at once, and is served.
func (c *catchUp) join() (added, served bool) {
	t := c.topic
	state, known := c.stateForCache()
	t.order.Lock()
	defer t.order.Unlock()
	if !t.add(c.sub) {
		return false, false
	}
	if !known || !c.receiverIsReady() {
		return true, false
	}
	more, covered := c.deliverCachedLocked(state, true)
	if served = covered && !more; served {
		c.cancel()
		c.recordCacheHit()
	}
	return true, served
}

// hit counts, and has the stream asked at once what the topic does not know of: who reads
// the stream would have found it.
func (c *catchUp) recordCacheHit() {
	c.topic.shared.Counters.Hits.Add(1)
	c.topic.upstream.CheckSoon()
}

// hasRoom is true when the receiver takes something at once.
func (c *catchUp) receiverIsReady() bool { return c.pacer == nil || c.pacer.HasRoom() }

// recallable is the stream's state, by which what is remembered is judged; false when
// nothing is remembered, or that is not known.
func (c *catchUp) stateForCache() (recovery.StreamState, bool) {
	if c.topic.cache == nil {
		return recovery.StreamState{}, false
	}
	return c.topic.shared.State()
}

// recall hands over what the topic remembers, part by part as the receiver has room, and
// is over when the receiver is where the topic is, or has ended. Otherwise the stream is
// to be read.
func (c *catchUp) replayFromCache() (done bool) {
	for !c.ended.Load() {
		state, known := c.stateForCache()
		if !known || !c.isCached(state) {
			break
		}
		if err := c.waitReady(); err != nil {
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

// recallLocked hands over the next part of what is remembered behind where the receiver
// is; with the last part the receiver follows the topic. whole: all of it or nothing.
// topic.order is held.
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
	ms := make([]*Message, n)
	for i, st := range missed[:n] {
		ms[i] = fromCacheEntry(st, c.epoch)
		ms[i].basePosition = &c.sub.start
		c.setLastSequenceLocked(ms[i])
		c.seen[st.Subject] = st.Sequence
	}
	c.deliverLocked(ms...)
	t.shared.Counters.FromCache.Add(uint64(n))
	if !more {
		c.upTo = max(c.upTo, t.tracker.After())
		c.phase = following
		c.tryGoLiveLocked()
	}
	c.publishPositionLocked()
	return more, true
}

// isRemembered is true when the topic remembers all that the receiver has missed.
func (c *catchUp) isCached(state recovery.StreamState) bool {
	c.topic.order.Lock()
	defer c.topic.order.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	_, covered := c.missedLocked(state)
	return covered
}

// missedLocked is what is remembered behind where the receiver is; topic.order is held.
func (c *catchUp) missedLocked(state recovery.StreamState) (missed []replaycache.Status, covered bool) {
	return c.topic.missedLocked(streampos.Position{Epoch: c.epoch, After: c.upTo, Seen: c.seen}, state)
}
