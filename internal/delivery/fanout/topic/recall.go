package topic

import (
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// enter makes the subscription a member of its topic. If the topic remembers all that
// it has missed, and that is not much, it is handed that at once, and is served.
func (c *catchUp) enter() (added, served bool) {
	t := c.topic
	state, known := c.recallable()
	t.order.Lock()
	defer t.order.Unlock()
	if !t.add(c.sub) {
		return false, false
	}
	if !known || !c.hasRoom() {
		return true, false
	}
	more, covered := c.recallLocked(state, true)
	if served = covered && !more; served {
		c.cancel()
		c.hit()
	}
	return true, served
}

// hit counts, and has the stream asked at once what the topic does not know of: who reads
// the stream would have found it.
func (c *catchUp) hit() {
	c.topic.shared.Counts.Hits.Add(1)
	c.topic.upstream.CheckSoon()
}

// hasRoom is true when the receiver takes something at once.
func (c *catchUp) hasRoom() bool { return c.pacer == nil || c.pacer.HasRoom() }

// recallable is the stream's state, by which what is remembered is judged; false when
// nothing is remembered, or that is not known.
func (c *catchUp) recallable() (recovery.StreamState, bool) {
	if c.topic.tail == nil {
		return recovery.StreamState{}, false
	}
	return c.topic.shared.State()
}

// recall hands over what the topic remembers, part by part as the receiver has room, and
// is over when the receiver is where the topic is, or has ended. Otherwise the stream is
// to be read.
func (c *catchUp) recall() (over bool) {
	for !c.ended.Load() {
		state, known := c.recallable()
		if !known || !c.isRemembered(state) {
			break
		}
		if err := c.ready(); err != nil {
			return c.stopped(err)
		}
		c.topic.order.Lock()
		more, covered := c.recallLocked(state, false)
		c.topic.order.Unlock()
		if !covered {
			break
		}
		if !more {
			c.hit()
			return true
		}
	}
	if c.ended.Load() {
		return true
	}
	c.topic.shared.Counts.Misses.Add(1)
	return false
}

// recallLocked hands over the next part of what is remembered behind where the receiver
// is; with the last part the receiver follows the topic. whole: all of it or nothing.
// topic.order is held.
func (c *catchUp) recallLocked(state recovery.StreamState, whole bool) (more, covered bool) {
	t := c.topic
	c.mu.Lock()
	defer c.mu.Unlock()
	missed, covered := c.missedLocked(state)
	if !covered {
		return false, false
	}
	n := 0
	if len(missed) > 0 {
		n = fitting(len(missed), func(i int) int { return len(missed[i].Data) })
	}
	if more = n < len(missed); more && whole {
		return true, true
	}
	ms := make([]*Message, n)
	for i, st := range missed[:n] {
		ms[i] = recalled(st, c.epoch)
		ms[i].before = &c.sub.began
		c.numberLocked(ms[i])
		c.seen[st.Subject] = st.Sequence
	}
	c.handLocked(ms...)
	t.shared.Counts.Recalled.Add(uint64(n))
	if !more {
		c.upTo = max(c.upTo, t.at.After())
		c.phase = following
		c.leaveLocked()
	}
	c.noteLocked()
	return more, true
}

// isRemembered is true when the topic remembers all that the receiver has missed.
func (c *catchUp) isRemembered(state recovery.StreamState) bool {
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
