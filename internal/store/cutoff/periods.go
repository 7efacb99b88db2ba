package cutoff

import (
	"slices"
	"time"
)

// Period is a finished part of an id's past, during which an external directory gave the id to the same users.
// It begins where the period before it ends. See ADR 0062.
type Period struct {
	End Cutoff
	// Left is when its users were found to have lost the id. Work that began later is not theirs.
	Left time.Time
	// IsHidden means that other users have the id now. Nothing is deleted, because the directory may be wrong.
	IsHidden bool
}

// Periods are in order, and never change. The methods accept nil.
type Periods struct{ All []Period }

// hides returns IsHidden of the first period that matches.
func (ps *Periods) hides(matches func(Period) bool) bool {
	if ps == nil {
		return false
	}
	i := slices.IndexFunc(ps.All, matches)
	return i >= 0 && ps.All[i].IsHidden
}

// HidesRun reports whether a run that started at this time belongs to other users.
func (ps *Periods) HidesRun(started time.Time) bool {
	return ps.hides(func(p Period) bool { return !started.After(p.End.Time) })
}

// HidesWork reports whether work that began at this time belongs to other users. The zero time never does.
func (ps *Periods) HidesWork(began time.Time) bool {
	return !began.IsZero() && ps.hides(func(p Period) bool { return began.Before(p.Left) })
}

// LastCovered returns a sequence of STATUS above which the cutoff covers nothing.
func (c Cutoff) LastCovered() uint64 {
	last := c.Statuses
	if c.Earlier != nil {
		for _, p := range c.Earlier.All {
			last = max(last, p.End.Statuses)
		}
	}
	return last
}

// VisibleBefore returns the last sequence of STATUS in the newest visible period that ends below seq, or 0.
func (ps *Periods) VisibleBefore(seq uint64) uint64 {
	if ps == nil {
		return 0
	}
	for _, p := range slices.Backward(ps.All) {
		if !p.IsHidden && p.End.Statuses < seq {
			return p.End.Statuses
		}
	}
	return 0
}
