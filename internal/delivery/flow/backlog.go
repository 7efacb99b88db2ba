package flow

import (
	"container/list"
	"time"
)

// quantum is the cost that a conversation may send in one turn. Consecutive statuses share a write
// to each socket, so a backlog is cheaper to deliver than live statuses are.
const quantum = 32

// Entry is a waiting status.
type Entry[T any] struct {
	Value   T
	Bytes   int
	Arrived time.Time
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

	length, bytes int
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
			conversation = q.conversation
			most = q.length
		}
	}
	return conversation
}

// Push adds an entry behind the others of its conversation.
func (b *Backlog[T]) Push(conversation string, e *Entry[T]) {
	if b.length == 0 {
		b.queues = map[string]*conversationQueue[T]{}
	}
	q := b.queues[conversation]
	if q == nil {
		q = &conversationQueue[T]{conversation: conversation, first: e}
		b.queues[conversation] = q
		q.element = b.heavy.PushBack(q)
	} else {
		q.last.next = e
	}
	q.last = e
	b.count(q, e, 1)
	if e.Light && !q.light && q.length <= quantum {
		b.heavy.Remove(q.element)
		q.light = true
		q.element = b.light.PushBack(q)
	}
}

func (b *Backlog[T]) count(q *conversationQueue[T], e *Entry[T], sign int) {
	q.length += sign
	b.length += sign
	b.bytes += sign * e.Bytes
}

// pop removes the first entry of q.
func (b *Backlog[T]) pop(q *conversationQueue[T]) *Entry[T] {
	e := q.first
	q.first = e.next
	e.next = nil
	b.count(q, e, -1)
	return e
}

// Take removes entries until it has passed about a Turn to visit.
func (b *Backlog[T]) Take(visit func(*Entry[T])) {
	for taken := 0; b.length > 0 && taken < Turn; {
		q := b.nextQueue()
		for limit := taken + quantum; q.first != nil && taken < limit; {
			e := b.pop(q)
			taken += Cost(e.Bytes)
			visit(e)
		}
		if q.first == nil {
			delete(b.queues, q.conversation)
		} else {
			q.light = false
			q.element = b.heavy.PushBack(q)
		}
	}
	if b.length == 0 {
		b.queues = nil // a map never shrinks
	}
}

// Remove removes and returns the entries of a conversation that had arrived by the given time.
func (b *Backlog[T]) Remove(conversation string, arrivedBy time.Time) (removed []*Entry[T]) {
	q := b.queues[conversation]
	if q == nil {
		return nil
	}
	for q.first != nil && !q.first.Arrived.After(arrivedBy) {
		removed = append(removed, b.pop(q))
	}
	if q.first == nil {
		delete(b.queues, conversation)
		b.light.Remove(q.element) // a list ignores an element of the other
		b.heavy.Remove(q.element)
	}
	return removed
}

// nextQueue removes a queue from its list. The lists alternate, so that neither starves.
func (b *Backlog[T]) nextQueue() *conversationQueue[T] {
	from := &b.light
	heavyIsDue := b.heavyIsNext && b.heavy.Len() > 0
	if b.light.Len() == 0 || heavyIsDue {
		from = &b.heavy
	}
	b.heavyIsNext = from == &b.light
	return from.Remove(from.Front()).(*conversationQueue[T])
}
