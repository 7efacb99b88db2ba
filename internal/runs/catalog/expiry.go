package catalog

import (
	"cmp"
	"slices"
	"time"
)

// TakeDue returns the runs to delete now: those that have expired, or else those to evict. Check
// each with RecheckDue before deleting it.
func (x *Catalog) TakeDue(now time.Time) (due []*Entry, evicting bool) {
	if x.limit > x.opts.StorageBytes && x.bytes < x.opts.StorageBytes*evictAbovePercent/100 {
		x.limit = x.opts.StorageBytes
	}
	due = x.takeExpired(now)
	if due != nil || x.bytes <= x.percent(evictAbovePercent) || !now.After(x.nextEviction) {
		return due, false
	}
	due = x.PlanEviction(now)
	if due == nil {
		x.nextEviction = now.Add(time.Second)
	}
	return due, true
}

// RecheckDue returns false for a result of TakeDue that was deleted or restarted since. A run
// that has got a new step, a cancel or a link since goes back on the list for expiry.
func (x *Catalog) RecheckDue(e *Entry, evicting bool, now time.Time) bool {
	isNeeded := x.isNeededByJob(e, now) || now.Before(x.linkedUntil(e))
	if !evicting && e.State.Ended() && isNeeded {
		if !slices.Contains(x.ended, e) {
			x.ended = append(x.ended, e)
		}
		return false
	}
	if e.Deleted || !e.State.Ended() {
		return false
	}
	// A run that has restarted and ended again is back on the list.
	return evicting || e.age(now) > x.retention(e) || !slices.Contains(x.ended, e)
}

// retention returns how long a run is kept after its end. A new runs.max_age never shortens that time
// for runs that have already ended.
func (x *Catalog) retention(e *Entry) time.Duration {
	return max(cmp.Or(e.keepFor, x.StatusMaxAge), cmp.Or(x.opts.MaxAge, x.StatusMaxAge))
}

// isNeededByJob reports whether a step of the run is open or has not been kept long enough, or a
// worker may still come that a cancel must stop. That worker may be as late as without the cancel.
func (x *Catalog) isNeededByJob(e *Entry, now time.Time) bool {
	if e.HasOpenSteps() {
		return true
	}
	last := e.expected
	if e.steps != nil {
		last = max(last, e.steps.lastEnd)
	}
	return last != 0 && now.Sub(time.Unix(0, last)) <= x.retention(e)
}

// passExpectationOn keeps a parent for the worker of its step, because the two are deleted together.
func (x *Catalog) passExpectationOn(step *Entry) {
	if parent := step.parent; parent != nil && step.expected > parent.expected {
		x.accountFor(parent, func() { parent.expected = step.expected })
	}
}

// takeExpired removes and returns the runs that have been kept long enough.
func (x *Catalog) takeExpired(now time.Time) (due []*Entry) {
	if now.Before(x.nextExpiry) {
		return nil
	}
	var kept []*Entry
	n := 0
	for ; n < len(x.ended) && x.ended[n].age(now) > cmp.Or(x.opts.MaxAge, x.StatusMaxAge); n++ {
		if e := x.ended[n]; e.age(now) > x.retention(e) && !x.isNeededByJob(e, now) && !x.isReferenced(e, now) {
			due = append(due, e)
		} else {
			kept = append(kept, e)
		}
	}
	clear(x.ended[:len(due)])
	x.ended = x.ended[len(due):]
	copy(x.ended, kept)
	if len(kept) > 0 {
		x.nextExpiry = now.Add(time.Second + time.Duration(len(kept))*100*time.Microsecond) // keeps the rescans cheap
	}
	return due
}

// MayHaveStatuses reports whether STATUS may still have statuses of an ended run.
func (x *Catalog) MayHaveStatuses(e *Entry, now time.Time) bool {
	return !e.Tombstone && (x.StatusMaxAge == 0 || e.age(now) <= x.StatusMaxAge)
}
