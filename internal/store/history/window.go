package history

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A window is read subject by subject, because a wildcard makes nats-server 2.15.3 compare every
// message of each block that it crosses, and count up to the end of the stream.
//
// The server's counts only choose the window and the size of each request. They may be outdated:
// a subject is complete when its read has reached the window's end.

// window is a range of sequences that the search reads next, up to search.end.
type window struct {
	from    uint64
	cursors []cursor // the subjects that are still to be read
}

// cursor is the unread part of one subject in a window.
type cursor struct {
	subject    string
	next, last uint64
	expected   uint64 // statuses between them
}

// tally holds the number of each subject's stored statuses from a sequence on.
type tally struct {
	from   uint64
	counts map[string]uint64
	first  uint64 // no status precedes it, from that sequence on
}

// until returns the number of statuses from t up to a later tally.
func (t tally) until(later tally) (n uint64) {
	for subject, count := range t.counts {
		n += count - min(count, later.counts[subject])
	}
	return n
}

// slackOf returns how many more statuses than needed a window may hold. Reading them costs less
// than finding a better start.
func slackOf(width uint64) uint64 { return width/4 + 32 }

// openWindow chooses the next window, so that it holds about search.width statuses.
func (p *Replay) openWindow(ctx context.Context) error {
	s := p.search
	if s.counts == nil {
		state, err := p.r.streamState(ctx, p.pass.subject)
		if err != nil {
			return err
		}
		s.counts = map[string]uint64{}
		for subject := range p.pass.updated {
			s.counts[subject] = state.counts[subject]
		}
	}
	after, err := p.tallyFrom(ctx, s.end+1)
	if err != nil {
		return err
	}
	start, err := p.findWindowStart(ctx, after)
	if err != nil {
		return err
	}
	s.open = &window{from: start.from}
	for subject, newest := range p.pass.updated {
		if newest >= start.from {
			expected := start.counts[subject] - min(start.counts[subject], after.counts[subject])
			s.open.cursors = append(s.open.cursors, cursor{subject, start.from, min(newest, s.end), expected})
		}
	}
	return nil
}

// findWindowStart narrows the range in which the window begins. It first assumes that the statuses are
// spread evenly, and halves the range whenever that has not helped.
func (p *Replay) findWindowStart(ctx context.Context, after tally) (tally, error) {
	s := p.search
	most := s.width + slackOf(s.width)
	low := tally{from: p.pass.next, counts: s.counts}
	if low.until(after) <= most {
		return low, nil
	}
	low, err := p.tallyFrom(ctx, low.from)
	if err != nil || low.until(after) <= most {
		return low, err
	}
	high := after
	for halves := false; low.first+1 < high.from; {
		span := high.from - low.first
		share := 0.5
		if !halves {
			aim := s.width + slackOf(s.width)/4
			share = float64(aim-high.until(after)) / float64(max(low.until(high), aim))
		}
		back := min(max(uint64(share*float64(span)), 1), span-1)
		guess, err := p.tallyFrom(ctx, high.from-back)
		if err != nil {
			return tally{}, err
		}
		switch n := guess.until(after); {
		case n > most:
			low = guess
		case n < s.width:
			high = guess
		default:
			return guess, nil
		}
		halves = !halves && high.from-min(low.first, high.from) > span/2
	}
	return low, nil
}

// tallyFrom counts the statuses of the pass's subjects from a sequence on.
func (p *Replay) tallyFrom(ctx context.Context, from uint64) (tally, error) {
	t := tally{from: from, counts: map[string]uint64{}, first: p.search.end + 1}
	for subject, newest := range p.pass.updated {
		if newest < from {
			continue
		}
		count, first, err := p.r.count(ctx, subject, from)
		if err != nil {
			return tally{}, err
		}
		t.counts[subject] = count
		if count > 0 {
			t.first = min(t.first, first)
		}
	}
	return t, nil
}

// readWindow reads one batch of the open window, and closes the window after the last.
func (p *Replay) readWindow(ctx context.Context) error {
	s := p.search
	w := s.open
	if len(w.cursors) == 0 {
		s.end = w.from - 1
		s.open = nil
		return nil
	}
	c := &w.cursors[0]
	size := min(int(c.expected)+1, p.batchSize) // the status after the window shows that it has ended
	pg, err := p.r.get(ctx, request{Seq: c.next, NextFor: c.subject, Batch: size, MaxBytes: maxReplayBytes})
	if err != nil {
		return err
	}
	p.adaptBatchSize(pg.took)
	if len(pg.messages) == 0 {
		return p.retryEmptyWindow(ctx)
	}
	s.emptyReads = 0
	for _, m := range pg.messages {
		s.newest = max(s.newest, m.Sequence)
		if m.Sequence <= c.last {
			p.examine(m)
		}
	}
	c.next = pg.messages[len(pg.messages)-1].Sequence + 1
	if read := uint64(len(pg.messages)); read <= c.expected {
		c.expected -= read
	} else {
		c.expected = minBatchSize // the count was outdated
	}
	if c.next > c.last {
		w.cursors = w.cursors[1:]
	}
	return nil
}

// retryEmptyWindow handles a read that lacks a subject's newest status. Either a replica lags, or the
// status has been removed.
func (p *Replay) retryEmptyWindow(ctx context.Context) error {
	s := p.search
	s.emptyReads++
	if s.emptyReads == maxEmptyReads {
		return p.restartSearch()
	}
	pause.For(ctx.Done(), time.Duration(s.emptyReads)*lagWait)
	return nil
}
