package intake

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// maxWrite limits the statuses that a lane sends at once from its queue.
const maxWrite = 1024

// lane keeps the order of a conversation's NATS statuses, and exists while one of them may have to be
// repeated. It has one write under way at a time. Otherwise a new leader could store a later status
// before anybody knows that the old leader has lost an earlier one.
type lane struct {
	conversation status.ConversationID
	flight       []*passage // the write under way
	chain        []*passage // those of flight that were sent as a chain, until its last reply
	queue        []*passage // those behind it
	unanswered   int        // kept passages of flight that are out
	runStatuses  int        // passages that name a run
	waiters      []laneWaiter

	writer    *forwarder // has added passages, and is not flushed yet
	isOpen    bool       // the write under way is that of writer, which may extend it
	isTaken   bool       // by sendReady or repair, which read its passages without the lock
	isInDoubt bool       // it stands still until repair has seen it
	// isRepeating rules out a chain, because the stream may have the next status already. In a chain, it would
	// count as stored even if the leader has only proposed it.
	isRepeating bool

	write        uint64    // identifies the write under way, if it is from the queue
	writeLimit   int       // is small after a rejection by the runs, which extends to the rest of the write
	hasRefusal   bool      // in the write under way
	refusedSince time.Time // the first temporary rejection since the last success or outage
	repairedAt   time.Time
	lastSequence uint64 // of its last stored status
}

// laneWaiter waits until the passages up to a number have left their lane.
type laneWaiter struct {
	number uint64
	done   chan struct{}
}

func (l *lane) isOpenFor(f *forwarder) bool { return l.isOpen && l.writer == f && !l.isInDoubt }

// giveUpReplies ends the tries of the kept passages that are out, so that they are repeated.
func (l *lane) giveUpReplies() {
	for _, p := range l.flight {
		if p.isKept && p.isOut {
			p.mayBeStored = true
			p.endTry()
			l.isRepeating = true
		}
	}
	l.endChain()
}

// all yields the passages in order.
func (l *lane) all(yield func(*passage) bool) {
	for _, part := range [...][]*passage{l.flight, l.queue} {
		for _, p := range part {
			if !yield(p) {
				return
			}
		}
	}
}

func (l *lane) lastNumber() (number uint64) {
	for _, part := range [...][]*passage{l.flight, l.queue} {
		if len(part) > 0 {
			number = part[len(part)-1].number
		}
	}
	return number
}

// laneLocked returns the lane of a conversation, which stays until f is flushed.
func (t *transit) laneLocked(f *forwarder, c status.ConversationID) *lane {
	l := t.lanes[c]
	if l == nil {
		l = t.newLaneLocked(c)
		t.lanes[c] = l
	}
	if l.writer != f {
		l.writer = f
		f.lanes = append(f.lanes, l)
	}
	return l
}

func (t *transit) newLaneLocked(c status.ConversationID) *lane {
	var l *lane
	if last := len(t.spareLanes) - 1; last >= 0 {
		l = t.spareLanes[last]
		t.spareLanes = t.spareLanes[:last]
	} else {
		l = new(lane)
	}
	l.conversation = c
	l.isOpen = true
	l.writeLimit = maxWrite
	return l
}

// advanceLocked ends a write that has all its replies. It then passes the lane to sendReady, or removes it.
func (t *transit) advanceLocked(l *lane) {
	if l.writer != nil || l.isTaken || l.unanswered > 0 {
		return
	}
	t.endWriteLocked(l)
	switch {
	case len(l.queue) == 0:
		t.removeLocked(l)
	case !l.isInDoubt:
		l.isTaken = true
		t.ready = append(t.ready, l)
		pause.Wake(t.hasReady)
	}
}

// endWriteLocked returns to the queue what needs another try, and lets the rest leave.
func (t *transit) endWriteLocked(l *lane) {
	again := l.flight[:0]
	for _, p := range l.flight {
		if p.needsTry() {
			again = append(again, p)
		} else {
			t.leaveLocked(p)
		}
	}
	l.queue = slices.Insert(l.queue, 0, again...)
	clear(l.flight)
	l.flight = l.flight[:0]
	l.endChain()
	for len(l.queue) > 0 && l.queue[0].isSettled {
		t.leaveLocked(l.pop())
	}
	for len(l.waiters) > 0 && (len(l.queue) == 0 || l.waiters[0].number < l.queue[0].number) {
		close(l.waiters[0].done)
		l.waiters = l.waiters[1:]
	}
}

// pop removes the first passage of the queue.
func (l *lane) pop() *passage {
	p := l.queue[0]
	l.queue[0] = nil
	if len(l.queue) == 1 {
		l.queue = l.queue[:0] // keeps its capacity
	} else {
		l.queue = l.queue[1:]
	}
	return p
}

func (t *transit) leaveLocked(p *passage) {
	if p.namesRun {
		p.lane.runStatuses--
	}
	p.lane = nil
	if p.isSettled {
		t.recycleLocked(p)
	}
}

func (t *transit) removeLocked(l *lane) {
	delete(t.lanes, l.conversation)
	if len(t.spareLanes) < maxSpare && cap(l.flight)+cap(l.chain)+cap(l.queue) <= maxSpareBytes/8 {
		*l = lane{flight: l.flight, chain: l.chain, queue: l.queue}
		t.spareLanes = append(t.spareLanes, l)
	}
}
