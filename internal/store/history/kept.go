package history

import (
	"cmp"
	"math"
	"slices"
)

// maxKeptBytes limits the memory of one search, which a slow client can hold for long. A larger
// result is read again, batch by batch.
const maxKeptBytes = 4 * maxReplayBytes

// kept holds the statuses that a search has examined. When they exceed maxKeptBytes, it drops first
// those that the query does not select, and then the others.
type kept struct {
	selected, others []Message // in no order
	bytes            int

	examined      uint64
	oldest        uint64 // the lowest sequence that was examined
	lacksOthers   bool
	lacksSelected bool
}

func keptBytes(m Message) int { return messageOverheadBytes + len(m.Header) + len(m.Data) }

func (k *kept) add(m Message, isSelected bool) {
	k.examined++
	k.oldest = min(cmp.Or(k.oldest, m.Sequence), m.Sequence)
	switch {
	case isSelected && !k.lacksSelected:
		k.selected = append(k.selected, m)
	case !isSelected && !k.lacksOthers:
		k.others = append(k.others, m)
	default:
		return
	}
	k.bytes += keptBytes(m)
	if k.bytes > maxKeptBytes {
		k.drop(&k.others)
		k.lacksOthers = true
	}
	if k.bytes > maxKeptBytes {
		k.drop(&k.selected)
		k.lacksSelected = true
	}
}

func (k *kept) drop(messages *[]Message) {
	for _, m := range *messages {
		k.bytes -= keptBytes(m)
	}
	*messages = nil
}

// before returns the sequence before all examined statuses.
func (k *kept) before() uint64 {
	if k.examined == 0 {
		return math.MaxUint64
	}
	return k.oldest - 1
}

// selectedAfter returns the selected statuses after a sequence, in order, unless they were dropped.
func (k *kept) selectedAfter(seq uint64) (messages []Message, ok bool) {
	return sortedAfter(k.selected, seq), !k.lacksSelected
}

// allAfter is like selectedAfter, for all examined statuses.
func (k *kept) allAfter(seq uint64) (messages []Message, ok bool) {
	if len(k.others) == 0 {
		return sortedAfter(k.selected, seq), !k.lacksOthers
	}
	return sortedAfter(slices.Concat(k.selected, k.others), seq), true
}

func sortedAfter(messages []Message, seq uint64) []Message {
	slices.SortFunc(messages, func(a, b Message) int { return cmp.Compare(a.Sequence, b.Sequence) })
	first, _ := slices.BinarySearchFunc(messages, seq+1, bySequence)
	return messages[first:]
}

// found is the result of a search, which Next returns without reading it again.
type found struct {
	messages []Message
	lost     truncation // reported with the first batch
}

// InMemory reports whether Next will return statuses that the search has read, and make no request.
func (p *Replay) InMemory() bool { return p.found != nil }

// nextFound returns the next batch of the search's result.
func (p *Replay) nextFound(limit int) Batch {
	f := p.found
	limit = min(limit, MaxBatch)
	b := Batch{Epoch: p.epoch, Truncated: f.lost.first(), Messages: make([]Message, 0, min(limit, len(f.messages)))}
	p.skip(f.lost)
	f.lost = truncation{}
	for bytes := 0; len(f.messages) > 0 && len(b.Messages) < limit && bytes < maxReplayBytes; {
		m := f.messages[0]
		f.messages = f.messages[1:]
		if m.Sequence > p.positionOf(m.Subject) && !p.r.isHidden(m) {
			b.Messages = append(b.Messages, m)
			bytes += m.size()
		}
		p.after = max(p.after, m.Sequence)
	}
	if len(f.messages) == 0 {
		b.Done = true
		p.after = max(p.after, p.pass.upTo)
		p.pass = nil
		p.found = nil
	}
	b.UpTo = p.after
	return b
}
