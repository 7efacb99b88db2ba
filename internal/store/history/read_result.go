package history

import (
	"context"
	"slices"
)

// readResult is the result of one read of a replay.
type readResult struct {
	messages      []Message // unfiltered, but none beyond the end of the pass
	upTo          uint64
	newest        uint64 // the highest sequence that was read, also beyond the pass
	passEnded     bool
	reachedTarget bool // implies passEnded

	// oldest is the first message stored at or after the start of the read, or nil if unknown.
	// When read from segments it may belong to any conversation, and shows that the stream
	// began no later than that.
	oldest *Message

	// Set only when read from segments.
	instance string
	chunks   []*chunk
}

// readShared reads the next messages of the pass from segments. It returns false if sharing is
// not worthwhile, or the segments do not cover the next sequence.
func (p *Replay) readShared(ctx context.Context, limit int) (readResult, bool, error) {
	ps := p.pass
	if p.r.wasPurged != nil && p.r.wasPurged(p.filter.conversation) {
		return readResult{}, false, nil
	}
	if share := p.r.segments.recordInterest(ps.next, ps.target, ps.upTo); !share {
		return readResult{}, false, nil
	}
	read := readResult{upTo: p.after}
	bytes := 0
	for next := ps.next; next <= ps.target; {
		pc, err := p.r.segments.chunkAt(ctx, next)
		if err != nil {
			return readResult{}, false, err
		}
		continuesRead := pc != nil && (len(read.chunks) == 0 || pc.instance == read.instance)
		if !continuesRead {
			return read, len(read.chunks) > 0, nil
		}
		read.instance = pc.instance
		read.newest = pc.through
		read.chunks = append(read.chunks, pc)
		if read.oldest == nil {
			read.oldest = pc.firstFrom(next)
		}
		for m := range pc.messagesOf(p.filter.conversation, next) {
			if m.Sequence > ps.target {
				break
			}
			if len(read.messages) == limit || bytes >= maxReplayBytes {
				return read, true, nil
			}
			bytes += m.size()
			read.messages = append(read.messages, *m)
			read.upTo = m.Sequence
		}
		next = pc.through + 1
		read.upTo = max(p.after, pc.through)
	}
	read.passEnded = true
	read.reachedTarget = true
	read.upTo = ps.upTo
	return read, true, nil
}

// trimAtGap cuts the result at the first gap that retention may have caused during the read,
// and leaves the rest to the next batch. Retention has since removed everything below dropped,
// while oldest was still stored when it was read. The messages before the gap are complete.
func (read *readResult) trimAtGap(oldest, dropped uint64) {
	for _, p := range read.chunks {
		if at := p.firstGap(oldest, dropped); at > 0 && at <= read.upTo {
			n, _ := slices.BinarySearchFunc(read.messages, at, bySequence)
			read.trim(n, at-1)
			return
		}
	}
}

// trimAfter leaves the selected messages beyond the limit to the next batch.
func (read *readResult) trimAfter(limit int, selects func(Message) bool) {
	if len(read.messages) <= limit {
		return
	}
	count := 0
	for i, m := range read.messages {
		if selects(m) {
			count++
		}
		if count > limit {
			read.trim(i, m.Sequence-1)
			return
		}
	}
}

// trim keeps the first n messages, which are all up to the sequence.
func (read *readResult) trim(n int, upTo uint64) {
	read.messages = read.messages[:n]
	read.upTo = upTo
	read.passEnded = false
	read.reachedTarget = false
}
