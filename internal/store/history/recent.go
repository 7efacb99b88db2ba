package history

import "github.com/statuswire/statuswire/internal/protocol/streampos"

// readRecent serves the whole pass from memory, if memory has it and it fits in one batch. The
// stream has just reported each subject's newest sequence, so a cache that has those has
// everything before them too.
func (p *Replay) readRecent(limit int) (Batch, bool) {
	ps := p.pass
	if p.r.recent == nil || p.highestPosition() > ps.upTo {
		return Batch{}, false
	}
	all, ok := p.r.recent(p.filter.coveringSubject, streampos.Position{Epoch: p.epoch, After: p.after, Seen: p.seen}, ps.updated)
	if !ok {
		return Batch{}, false
	}
	b := Batch{Epoch: p.epoch, UpTo: ps.upTo, Done: true}
	bytes := 0
	for _, m := range all {
		if m.Sequence > ps.upTo || m.Sequence <= p.positionOf(m.Subject) || !p.filter.matches(m) {
			continue
		}
		bytes += len(m.Subject) + len(m.Data) + headerBytes(m.Header)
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
