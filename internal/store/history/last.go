package history

import (
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// search finds the last Query.Last selected statuses, and one more, which shows that older ones exist.
//
// It begins with the cache (recent.go). Direct get only reads forward, so the search then walks
// backward in windows of sequences (window.go), and keeps what it reads (kept.go).
type search struct {
	query Query
	end   uint64  // last sequence of the next window; all later statuses have been examined
	width uint64  // stored statuses that the last window was to hold
	open  *window // nil between windows

	counts     map[string]uint64 // stored statuses of each subject; nil until the stream is read
	selected   []uint64          // sequences, in no order
	newest     uint64            // the highest sequence that was read, also beyond a window
	kept       kept
	emptyReads int // consecutive ones, although statuses were expected
	restarts   int
}

const (
	// stepTime is the time after which Seek makes no further request.
	stepTime = 5 * time.Millisecond
	// maxRestarts limits how often a search begins again because the stream has changed under it.
	maxRestarts = 2
	// maxWindowGrowth limits the windows that double because a filter has rejected statuses.
	maxWindowGrowth = 8192
)

// Seek runs one short step of the search for the last Query.Last statuses. It returns true when
// the search is complete, or immediately for a query without Last. Next seeks automatically; Seek
// lets a caller interleave other reads between the steps.
func (p *Replay) Seek(ctx context.Context) (done bool, err error) {
	if p.search == nil {
		return true, nil
	}
	select {
	case p.r.searchSlots <- struct{}{}:
		defer func() { <-p.r.searchSlots }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	for began := time.Now(); p.search != nil && time.Since(began) < stepTime; {
		if err := p.advanceSearch(ctx); err != nil {
			return false, err
		}
	}
	return p.search == nil, nil
}

// Start returns the position just before the statuses that a completed search has found. Call it
// before Next.
func (p *Replay) Start() streampos.Position {
	return streampos.Position{Epoch: p.epoch, After: p.start}
}

// HasOlder reports whether a completed search has found selected statuses before the last Query.Last.
// It is also true if retention has removed such statuses, and only the next page would say so.
func (p *Replay) HasOlder() bool { return p.hasOlder }

// missing returns the number of statuses that are still to be found.
func (s *search) missing() int { return s.query.Last + 1 - len(s.selected) }

func (p *Replay) advanceSearch(ctx context.Context) error {
	s := p.search
	switch {
	case p.pass == nil:
		return p.beginSearch(ctx)
	case s.open != nil:
		return p.readWindow(ctx)
	case s.missing() <= 0 || p.isSearchExhausted():
		return p.finishSearch(ctx)
	}
	s.width = max(uint64(s.missing()), min(2*s.width, maxWindowGrowth))
	return p.openWindow(ctx)
}

// isSearchExhausted reports whether the search has examined all statuses that the query can select.
func (p *Replay) isSearchExhausted() bool { return p.pass.ended() || p.search.end < p.pass.next }

// beginSearch plans the pass. Statuses that are stored later are not included.
func (p *Replay) beginSearch(ctx context.Context) error {
	if err := p.beginPass(ctx); err != nil {
		return err
	}
	s := p.search
	*s = search{query: s.query, end: p.pass.target, restarts: s.restarts}
	p.searchCache()
	return nil
}

// restartSearch discards what the search has found.
func (p *Replay) restartSearch() error {
	p.pass = nil
	p.search.restarts++
	if p.search.restarts > maxRestarts {
		return ErrReadFailed
	}
	return nil
}

// examine counts and keeps a status.
func (p *Replay) examine(m Message) {
	s := p.search
	isSelected := p.selects(m)
	if isSelected {
		s.selected = append(s.selected, m.Sequence)
	}
	s.kept.add(m, isSelected)
}

// finishSearch moves the position to the first status of the result.
func (p *Replay) finishSearch(ctx context.Context) error {
	s := p.search
	slices.Sort(s.selected)
	result := s.selected[max(0, len(s.selected)-s.query.Last):]
	start := p.pass.upTo
	if len(result) > 0 {
		start = result[0] - 1
	}
	hasOlder := len(s.selected) > len(result)
	checksEarlier := !hasOlder && !s.query.IgnoreEarlierLoss
	isFull := len(result) == s.query.Last && s.query.Before == 0 // a reader that pages backward must learn of a loss

	// Check from the oldest status that was read, because the cache gets all of them.
	checked := *p
	if !checksEarlier {
		checked.after = max(p.after, min(start, s.kept.before()))
	}
	// The state is read last, so that a status that retention has removed during the search is reported.
	state, err := checked.stateWithFollowing(ctx, s.kept.examined)
	if err != nil {
		return err
	}
	isDisplaced := s.kept.examined == 0 && p.filter.categories == nil && state.isCutShort()
	if !hasOlder && (isDisplaced || p.trimOf(state).Oldest > 0) {
		checksEarlier = true
		checked.after = p.after
	}
	lost, err := checked.detectTruncation(ctx, &readResult{newest: s.newest}, state)
	if p.mayRepeatAfter(err) {
		p.epoch = checked.epoch
		return p.restartSearch()
	}
	if err != nil {
		p.pass = checked.pass
		return err
	}
	p.fillCache(lost)

	p.search = nil
	p.epochFixed = true
	p.start = start
	if isFull || !checksEarlier {
		p.after = max(p.after, start)
		p.pass.next = max(p.pass.next, start+1)
	}
	reported := lost.after(p.after)
	leavesLossToNextPage := checksEarlier && lost.first() != 0 && reported.first() == 0
	p.hasOlder = hasOlder || leavesLossToNextPage
	if messages, ok := s.kept.selectedAfter(start); ok {
		p.found = &found{messages: messages, lost: reported}
	}
	return nil
}
