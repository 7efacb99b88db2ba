package history

import (
	"context"
	"math"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// search finds where the last Query.Last wanted statuses begin. Direct get only reads
// forward, so the search walks backward in windows of sequences. A window that does
// not fit into one batch is read to its end if all of it is needed, and halved otherwise.
// After a complete window, the next is twice as wide.
type search struct {
	missing int    // statuses still to be found
	end     uint64 // last sequence of the next window; later ones are already counted
	width   uint64 // width of the next window, in sequences
	counted uint64 // messages read in this and earlier windows, wanted or not

	resume uint64   // where a partly read window continues; 0 between windows
	found  []uint64 // sequences of that window's wanted statuses, ascending
}

// Seek runs one step, of at most one batch, of the search for the last Query.Last statuses. It
// returns true when the search is complete, or immediately for a query without Last. Next seeks
// automatically; Seek lets a caller interleave other reads between the steps.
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
	if p.hasOlder || p.pass.ended() || s.end < p.pass.next {
		p.search = nil
		if s.missing == 0 && p.end == math.MaxUint64 {
			p.after = p.start
		}
	}
	return p.search == nil, nil
}

// Start returns the position just before the statuses that a completed search has found. A replay
// from there does not report what retention has removed before them.
func (p *Replay) Start() streampos.Position {
	return streampos.Position{Epoch: p.epoch, After: p.start}
}

// HasOlder reports whether a completed search has found selected statuses before the last Query.Last.
func (p *Replay) HasOlder() bool { return p.hasOlder }

// beginSearch plans the pass. The search only moves the start of the pass, so statuses stored
// during the search are not included.
func (p *Replay) beginSearch(ctx context.Context) error {
	state, err := p.r.streamState(ctx, "")
	if err != nil {
		return err
	}
	if p.epochFixed && p.epoch != state.epoch {
		return ErrEpochMismatch
	}
	p.epoch = state.epoch
	p.epochFixed = true // the search result is valid only in this epoch
	if err := p.beginPass(ctx); err != nil {
		return err
	}
	p.start = min(p.search.end, p.pass.upTo)
	p.search.end = min(p.search.end, p.pass.target)
	p.search.width = p.search.end
	return nil
}

// searchWindow reads one batch of the window, and counts the wanted statuses at its end.
func (p *Replay) searchWindow(ctx context.Context) error {
	s := p.search
	width := min(s.width, s.end-p.pass.next+1)
	from := s.end - width + 1
	next := max(from, s.resume)
	pg, err := p.readFrom(ctx, next, int(min(s.end-next+1, MaxBatch)))
	if err != nil {
		return err
	}
	n := len(pg.messages)
	partial := n > 0 && pg.pending > 0 && pg.messages[n-1].Sequence < s.end
	// Pending includes the messages above the window, which are already counted.
	if partial && s.resume == 0 && uint64(n)+pg.pending > s.counted+uint64(s.missing) {
		s.width = min(width/2, s.end-pg.messages[n-1].Sequence)
		return nil
	}
	for _, m := range pg.messages {
		if m.Sequence > s.end {
			break
		}
		s.counted++
		if m.Sequence > p.positionOf(m.Subject) && p.filter.matches(m) {
			s.found = append(s.found, m.Sequence)
		}
	}
	switch {
	case partial:
		s.resume = pg.messages[n-1].Sequence + 1
	case len(s.found) > s.missing:
		if s.missing > 0 {
			p.start = s.found[len(s.found)-s.missing] - 1
		}
		p.after = p.start
		p.pass.next = p.start + 1
		p.hasOlder = true
	default:
		if len(s.found) > 0 {
			p.start = s.found[0] - 1
		}
		s.missing -= len(s.found)
		s.end = from - 1
		s.width = 2 * width
		s.resume = 0
		s.found = s.found[:0]
	}
	return nil
}
