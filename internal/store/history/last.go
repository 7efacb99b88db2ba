package history

import (
	"context"
	"slices"
)

// search finds where the last Query.Last wanted statuses begin. Direct get only reads
// forward, so the search walks backward in windows of sequences, each read with one batch.
// A window that does not fit into a batch is halved; after one that fits, the next is twice
// as wide.
type search struct {
	missing int    // statuses still to be found
	end     uint64 // last sequence of the next window; everything above it is counted
	width   uint64 // of the next window, in sequences
}

// Seek does one step, one batch at most, of the search for the last Query.Last statuses. It is
// true when the search is complete, and at once for a query without Last. Next seeks by itself;
// Seek is for callers that let others read between the steps.
func (p *Replay) Seek(ctx context.Context) (done bool, err error) {
	s := p.search
	switch {
	case s == nil:
		return true, nil
	case p.pass == nil:
		err = p.beginSearch(ctx)
	default:
		err = p.searchWindow(ctx)
	}
	if err != nil {
		return false, err
	}
	if s.missing == 0 || p.pass.ended() || s.end < p.pass.next {
		p.search = nil
	}
	return p.search == nil, nil
}

// beginSearch plans the pass. The search only moves its start, so statuses that are stored
// meanwhile are not part of the answer.
func (p *Replay) beginSearch(ctx context.Context) error {
	kept, err := p.r.retained(ctx, "")
	if err != nil {
		return err
	}
	if p.fixed && p.epoch != kept.epoch {
		return ErrOtherEpoch
	}
	p.epoch, p.fixed = kept.epoch, true // the start that is found is of this epoch only
	if err := p.begin(ctx); err != nil {
		return err
	}
	p.search.end, p.search.width = p.pass.target, p.pass.target
	return nil
}

// searchWindow counts the wanted statuses of the next window, newest first.
func (p *Replay) searchWindow(ctx context.Context) error {
	s := p.search
	width := min(s.width, s.end-p.pass.next+1)
	from := s.end - width + 1
	pg, err := p.readFrom(ctx, from, int(min(width, MaxBatch)))
	if err != nil {
		return err
	}
	if n := len(pg.messages); n > 0 && pg.pending > 0 && pg.messages[n-1].Sequence < s.end {
		s.width = min(width/2, s.end-pg.messages[n-1].Sequence)
		return nil
	}
	for _, m := range slices.Backward(pg.messages) {
		if m.Sequence > s.end || m.Sequence <= p.known(m.Subject) || !p.filter.wants(m) {
			continue
		}
		if s.missing--; s.missing == 0 {
			p.after, p.pass.next = m.Sequence-1, m.Sequence
			return nil
		}
	}
	s.end, s.width = from-1, 2*width
	return nil
}
