package history

import "github.com/statuswire/statuswire/internal/protocol/streampos"

// Cache is the replay cache of the fan-out. Its subjects are literals, or a conversation's wildcard.
// What it returns may include other subjects of the conversation. It returns nothing unless it has
// each subject's newest sequence, and the epoch is its own.
type Cache interface {
	// After returns the statuses after a position, in order. It returns false unless it has all of
	// them, and retention has removed none.
	After(subject string, position streampos.Position, newest map[string]uint64) ([]Message, bool)
	// Backward visits its statuses, newest first and without a gap, until visit returns false. It
	// returns true if it has visited all that the stream has.
	Backward(subject, epoch string, newest map[string]uint64, visit func(Message) bool) (isAll bool)
	// Add offers it statuses that were read from the stream.
	Add(subject string, span Span)
}

// Span holds all statuses of a subject in a range of sequences, in order.
type Span struct {
	Epoch       string
	After, UpTo uint64
	Messages    []Message
	IsAll       bool // the stream has no earlier ones
}

// searchCache examines the statuses that the cache has, and leaves the older ones to the search.
func (p *Replay) searchCache() {
	s := p.search
	if p.r.cache == nil || p.pass.ended() {
		return
	}
	isAll := p.r.cache.Backward(p.filter.coveringSubject, p.epoch, p.pass.updated, func(m Message) bool {
		if m.Sequence <= s.end {
			s.end = m.Sequence - 1
			p.examine(m)
		}
		return s.missing() > 0 && !p.isSearchExhausted()
	})
	if isAll {
		s.end = 0
	}
}

// fillCache offers the cache what a completed search has examined, after the last status that was lost.
func (p *Replay) fillCache(lost truncation) {
	s := p.search
	skipsStatuses := p.highestPosition() > 0 || !p.filter.since.IsZero() || len(p.filter.subjects) > 1
	isFromCache := s.counts == nil && s.kept.examined > 0
	if p.r.cache == nil || skipsStatuses || isFromCache {
		return
	}
	oldest := min(s.kept.before(), p.pass.upTo)
	after := max(oldest, lost.lastRemoved())
	if messages, ok := s.kept.allAfter(after); ok {
		isAll := p.isSearchExhausted() && after == oldest
		p.r.cache.Add(p.filter.coveringSubject, Span{Epoch: p.epoch, After: after, UpTo: p.pass.upTo, Messages: messages, IsAll: isAll})
	}
}

// readRecent serves the whole pass from memory, if memory has it and it fits in one batch. The
// stream has just reported each subject's newest sequence, so a cache that has those has
// everything before them too.
func (p *Replay) readRecent(limit int) (Batch, bool) {
	ps := p.pass
	if p.r.cache == nil || p.highestPosition() > ps.upTo {
		return Batch{}, false
	}
	all, ok := p.r.cache.After(p.filter.coveringSubject, streampos.Position{Epoch: p.epoch, After: p.after, Seen: p.seen}, ps.updated)
	if !ok {
		return Batch{}, false
	}
	b := Batch{Epoch: p.epoch, UpTo: ps.upTo, Done: true}
	bytes := 0
	for _, m := range all {
		if m.Sequence > ps.upTo || !p.selects(m) || p.r.isHidden(m) {
			continue
		}
		bytes += m.size()
		if len(b.Messages) == min(limit, MaxBatch) || bytes > maxReplayBytes {
			return Batch{}, false
		}
		b.Messages = append(b.Messages, m)
	}
	p.after = ps.upTo
	p.epochFixed = true
	p.emptyReads = 0
	p.pass = nil
	return b, true
}
