package history

import (
	"context"
	"slices"
)

// portion is what one read of a replay brought.
type readResult struct {
	messages      []Message // wanted or not, none above the pass's end
	upTo          uint64
	passEnded     bool // the pass has ended
	reachedTarget bool // and it has reached its target

	// oldest is the first message that was stored when it was read, not below
	// where the reading began; nil if none is known. Of the segments it may be
	// anybody's: the stream began there or before.
	oldest *Message

	// Of what came from segments only:
	epoch  string // the life of the stream that it is of
	chunks []*chunk
}

// ends is how far the stream went at least when it was read.
func (read *readResult) lastSequence() uint64 { return read.chunks[len(read.chunks)-1].through }

// shared reads the next messages of the pass out of segments. It is false when it
// is not worth while, or when they do not have what comes next.
func (p *Replay) readShared(ctx context.Context, limit int) (readResult, bool, error) {
	ps := p.pass
	if !p.r.segments.shouldShare(ps.next, ps.target, ps.upTo) {
		return readResult{}, false, nil
	}
	read := readResult{upTo: p.after}
	bytes := 0
	for next := ps.next; next <= ps.target; {
		pc, err := p.r.segments.chunkAt(ctx, next)
		if err != nil {
			return readResult{}, false, err
		}
		if pc == nil || len(read.chunks) > 0 && pc.epoch != read.epoch {
			return read, len(read.chunks) > 0, nil
		}
		read.epoch, read.chunks = pc.epoch, append(read.chunks, pc)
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
			bytes += len(m.Subject) + len(m.Data) + headerBytes(m.Header)
			read.messages = append(read.messages, m.shallowCopy())
			read.upTo = m.Sequence
		}
		next = pc.through + 1
		read.upTo = max(p.after, pc.through)
	}
	read.passEnded, read.reachedTarget, read.upTo = true, true, ps.upTo
	return read, true, nil
}

// cut leaves the rest to the next batch from where something may be missing, if
// retention has passed by there meanwhile: it has dropped what is below dropped,
// and oldest was still there when it was read. What stands before is whole.
func (read *readResult) trimAtGap(oldest, dropped uint64) {
	for _, p := range read.chunks {
		if at := p.firstGap(oldest, dropped); at > 0 && at <= read.upTo {
			n, _ := slices.BinarySearchFunc(read.messages, at, bySequence)
			read.messages, read.upTo = read.messages[:n], at-1
			read.passEnded, read.reachedTarget = false, false
			return
		}
	}
}
