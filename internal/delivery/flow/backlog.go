package flow

import (
	"container/list"
	"time"
)

const (
	// quantum is the cost that a conversation may send in one turn. Consecutive statuses share a
	// write to each socket, so a backlog is cheaper to deliver than live statuses are.
	quantum = 32

	// A burst, or a publisher that limits its unacknowledged statuses, fills the backlog once and
	// is only slowed down. A flood keeps it growing: past minFlood statuses, and past its size
	// in the first burstTime. minFlood is twice the default limit of the JetStream clients.
	minFlood  = 8192
	burstTime = 200 * time.Millisecond
	// During a flood, the conversations share what can be taken in targetWait. A status that waits
	// for floodWait nevertheless, or lightWait if its sender is light, is rejected.
	targetWait = 110 * time.Millisecond
	floodWait  = 140 * time.Millisecond
	lightWait  = time.Second
	// calmTime without a rejection ends a flood.
	calmTime = 500 * time.Millisecond
)

// Entry is a waiting status.
type Entry[T any] struct {
	Value   T
	Bytes   int
	Arrived time.Time
	// Rejectable is true if the publisher can be told to retry. Other entries wait for their turn
	// however long that takes.
	Rejectable bool
	// Light is the result of a Meter.
	Light bool

	next *Entry[T]
}

// conversationQueue holds the entries of one conversation, and is never empty.
type conversationQueue[T any] struct {
	conversation string
	first, last  *Entry[T]
	length       int
	light        bool // which list element is in
	element      *list.Element
}

// Backlog holds the statuses that wait for a Window. Conversations take turns, and each keeps its
// order. The zero value is ready for use. It is not safe for concurrent use.
type Backlog[T any] struct {
	queues       map[string]*conversationQueue[T]
	light, heavy list.List // of queues, in the order of their turns
	heavyIsNext  bool

	length, bytes, rejectable int

	since      time.Time // when it was last empty
	burst      int       // the highest value of rejectable in the first burstTime
	floodUntil time.Time

	// capacity is how many conversations got their turn per targetWait, and turns the count since
	// countedAt.
	capacity, turns int
	countedAt       time.Time
}

// Len returns the number of entries.
func (b *Backlog[T]) Len() int { return b.length }

// Bytes returns the sum of the entries' sizes.
func (b *Backlog[T]) Bytes() int { return b.bytes }

// Has reports whether a status of the conversation is waiting.
func (b *Backlog[T]) Has(conversation string) bool { return b.queues[conversation] != nil }

// Longest returns the conversation with the most entries, or "".
func (b *Backlog[T]) Longest() (conversation string) {
	most := 0
	for _, q := range b.queues {
		if q.length > most {
			conversation, most = q.conversation, q.length
		}
	}
	return conversation
}

// Rejects reports whether there is a flood, and a heavy sender's status would wait for longer than
// targetWait. The caller must then reject it, which costs less than queuing it first.
func (b *Backlog[T]) Rejects(conversation string, now time.Time) bool {
	if !now.Before(b.floodUntil) || b.rejectable < 4*Turn {
		return false
	}
	// A status that joins a queue needs no further turn until the queue exceeds a quantum.
	rejects := len(b.queues) > b.capacity
	if q := b.queues[conversation]; q != nil {
		rejects = q.length >= quantum*max(1, b.capacity/len(b.queues))
	}
	if rejects {
		b.floodUntil = now.Add(calmTime)
	}
	return rejects
}

// Push adds an entry behind the others of its conversation.
func (b *Backlog[T]) Push(conversation string, e *Entry[T]) {
	if b.length == 0 {
		b.queues, b.since, b.burst = map[string]*conversationQueue[T]{}, e.Arrived, 0
	}
	q := b.queues[conversation]
	if q == nil {
		q = &conversationQueue[T]{conversation: conversation, first: e}
		b.queues[conversation], q.element = q, b.heavy.PushBack(q)
	} else {
		q.last.next = e
	}
	q.last = e
	b.count(q, e, 1)
	if e.Light && !q.light && q.length <= quantum {
		b.heavy.Remove(q.element)
		q.light, q.element = true, b.light.PushBack(q)
	}
	if e.Arrived.Sub(b.since) < burstTime {
		b.burst = max(b.burst, b.rejectable)
	} else if b.rejectable > max(minFlood, b.burst+b.burst/8) {
		b.floodUntil = e.Arrived.Add(calmTime)
	}
}

func (b *Backlog[T]) count(q *conversationQueue[T], e *Entry[T], sign int) {
	q.length += sign
	b.length += sign
	b.bytes += sign * e.Bytes
	if e.Rejectable {
		b.rejectable += sign
	}
}

// Take removes entries until it has passed about a Turn to visit. During a flood, it also passes
// a limited number that have waited too long, with expired set. The caller must reject those.
func (b *Backlog[T]) Take(now time.Time, visit func(e *Entry[T], expired bool)) {
	const maxExpired = 16 * Turn
	if elapsed := now.Sub(b.countedAt); elapsed >= targetWait {
		b.capacity = (b.capacity + int(time.Duration(b.turns)*targetWait/elapsed)) / 2
		b.turns, b.countedAt = 0, now
	}
	for taken, rejected := 0, 0; b.length > 0 && taken < Turn && rejected < maxExpired; {
		q := b.nextQueue()
		b.turns++
		for limit := taken + quantum; q.first != nil && taken < limit && rejected < maxExpired; {
			e := q.first
			q.first, e.next = e.next, nil
			b.count(q, e, -1)
			expired := b.hasExpired(e, now)
			if expired {
				b.floodUntil = now.Add(calmTime)
				rejected++
			} else {
				taken += Cost(e.Bytes)
			}
			visit(e, expired)
		}
		if q.first == nil {
			delete(b.queues, q.conversation)
		} else {
			q.light, q.element = false, b.heavy.PushBack(q)
		}
	}
	if b.length == 0 {
		b.queues = nil // a map never shrinks
	}
}

// nextQueue removes a queue from its list. The lists alternate, so that neither starves.
func (b *Backlog[T]) nextQueue() *conversationQueue[T] {
	from := &b.light
	if b.light.Len() == 0 || b.heavyIsNext && b.heavy.Len() > 0 {
		from = &b.heavy
	}
	b.heavyIsNext = from == &b.light
	return from.Remove(from.Front()).(*conversationQueue[T])
}

func (b *Backlog[T]) hasExpired(e *Entry[T], now time.Time) bool {
	limit := floodWait
	if e.Light {
		limit = lightWait
	}
	return e.Rejectable && now.Before(b.floodUntil) && now.Sub(e.Arrived) > limit
}
