package fanout

import (
	"math"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// A lost status is found by its successor or by a check, as long as the stream still has it. An
// outage can last longer than the retention, and then leaves no trace of the status. So a topic
// counts as interrupted from an outage or a full queue until its next check, which reports a gap
// if the stream no longer has all that was stored since the interruption began.

// contact records the outages that the periodic reads of the stream state reveal. It is safe for
// concurrent use.
//
// An outage begins when a read fails, or none is made for a while because this process is stalled.
// It ends when two successful reads show that the stream grows. One read is not enough, because a
// replica without a leader, or a leader that was stalled, still reports its old state.
type contact struct {
	maxPause time.Duration // between two reads

	mu         sync.Mutex // guards the fields below
	last       uint64     // the stream's last sequence at the last successful read
	readAt     time.Time  // of that read; zero before the first
	failing    bool       // a read has failed since then
	recovering bool       // reads succeed again, but the outage has not ended
	outages    uint64     // the number of those that have ended
	before     [16]uint64 // a ring with the value of last before each of the latest outages
}

// noteRead records the outcome of a read.
func (c *contact) noteRead(state recovery.StreamState, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.failing = true
		return
	}
	switch isLost := c.isLostLocked(); {
	case isLost && !c.recovering:
		c.before[c.outages%uint64(len(c.before))] = c.last
		c.recovering = true
	case !isLost && c.recovering && state.Last > c.last:
		c.outages++
		c.recovering = false
	}
	c.last = state.Last
	c.readAt = time.Now()
	c.failing = false
}

func (c *contact) isLostLocked() bool {
	if c.readAt.IsZero() {
		return false // no topic can have opened yet
	}
	return c.failing || time.Since(c.readAt) > c.maxPause
}

func (c *contact) outageCount() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.outages
}

// lostAfter returns the stream's last sequence before the outage that followed the first n, or
// nothingLost if there was none.
func (c *contact) lostAfter(n uint64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	size := uint64(len(c.before))
	switch {
	case c.outages-n >= size:
		return 0
	case c.outages > n || c.recovering:
		return c.before[n%size]
	case c.isLostLocked():
		return c.last
	}
	return nothingLost
}

// nothingLost is above every sequence.
const nothingLost = math.MaxUint64

// interruptionCount counts the outages that have ended, and an upstream's full queues.
type interruptionCount struct{ outages, drops uint64 }

// interruptions is the state of one upstream.
type interruptions struct {
	mu           sync.Mutex // guards the fields below; locked before contact.mu
	drops        uint64
	droppedAfter uint64            // the sequence before the first drop that no check has covered
	checked      interruptionCount // those that a check has covered
}

// noteDropFrom records that a full queue drops messages, of which the first has the sequence.
func (u *upstream) noteDropFrom(seq uint64) {
	u.interruptions.mu.Lock()
	defer u.interruptions.mu.Unlock()
	if u.interruptions.drops == u.interruptions.checked.drops {
		u.interruptions.droppedAfter = max(seq, 1) - 1
	}
	u.interruptions.drops++
}

// noteDropsGoOn records that the queue may still be full, so the current check does not end the
// interruption.
func (u *upstream) noteDropsGoOn() {
	u.interruptions.mu.Lock()
	defer u.interruptions.mu.Unlock()
	u.interruptions.drops++
}

// countInterruptions returns what a check that begins now will cover.
func (u *upstream) countInterruptions() interruptionCount {
	u.interruptions.mu.Lock()
	defer u.interruptions.mu.Unlock()
	return interruptionCount{outages: u.set.contact.outageCount(), drops: u.interruptions.drops}
}

func (u *upstream) markChecked(count interruptionCount) {
	u.interruptions.mu.Lock()
	defer u.interruptions.mu.Unlock()
	u.interruptions.checked = count
}

// InterruptedAfter implements topic.Upstream.
func (u *upstream) InterruptedAfter() (seq uint64, wasInterrupted bool) {
	u.interruptions.mu.Lock()
	defer u.interruptions.mu.Unlock()
	seq = u.set.contact.lostAfter(u.interruptions.checked.outages)
	if u.interruptions.drops != u.interruptions.checked.drops {
		seq = min(seq, u.interruptions.droppedAfter)
	}
	return seq, seq != nothingLost
}

// WasInterrupted reports whether the topic needs a check because of an interruption.
func (u *upstream) WasInterrupted() bool {
	_, wasInterrupted := u.InterruptedAfter()
	return wasInterrupted
}
