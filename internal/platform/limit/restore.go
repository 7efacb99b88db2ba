package limit

import (
	"slices"
	"time"
)

// RestorePeriod is how long a set may be restored for free after its connection
// ended.
const RestorePeriod = 2 * time.Minute

// MaxRemembered is how many subscriptions of one user are remembered for
// restoring; above it the oldest sets are forgotten, and restoring them counts.
const MaxRestorable = 1024

// remembered are the subscriptions that a user may restore for free: the sets of
// the connections that ended, oldest first.
//
// Why that cannot be farmed. Call a subscription that is held, or may be had for
// free, a right. A right is made by a counted SUB only; an ended connection turns
// what it held into rights to restore, and a free SUB turns one back. So there
// are never more rights to a subject than counted SUBs of it. That alone would
// let a user collect rights to several sets, one after the other, and then swap
// them by reconnecting. So a counted SUB takes away one right to restore, if
// there is one: what is new stands in the place of something that was left. All
// rights together grow only when nothing is left to restore, and are never more
// than what was held at one time: restoring leads back, never elsewhere.
// TestRestoringCannotBeFarmed holds both.
type restorableSets struct {
	sets  []restorableSet
	total int // subjects in all sets
}

// set is what one connection held when it ended.
type restorableSet struct {
	expires  time.Duration
	subjects []string // those not restored yet
	credits  int      // how many of left may be had for free, from 1 to len(left)
}

func (r *restorableSets) expire(at time.Duration) {
	for len(r.sets) > 0 && at >= r.sets[0].expires {
		r.drop(0)
	}
}

func (r *restorableSets) drop(i int) {
	r.total -= len(r.sets[i].subjects)
	r.sets = slices.Delete(r.sets, i, i+1)
}

// add remembers a copy of the subjects. Nothing is too much at once: what does
// not fit is left out.
func (r *restorableSets) add(at time.Duration, subjects []string) {
	subjects = subjects[:min(len(subjects), MaxRestorable)]
	if len(subjects) == 0 {
		return
	}
	for r.total+len(subjects) > MaxRestorable {
		r.drop(0)
	}
	r.sets = append(r.sets, restorableSet{expires: at + RestorePeriod, subjects: slices.Clone(subjects), credits: len(subjects)})
	r.total += len(subjects)
}

// clone is a copy that shares nothing.
func (r restorableSets) clone() restorableSets {
	r.sets = slices.Clone(r.sets)
	for i := range r.sets {
		r.sets[i].subjects = slices.Clone(r.sets[i].subjects)
	}
	return r
}

func (r *restorableSets) has(subject string) bool {
	return slices.ContainsFunc(r.sets, func(s restorableSet) bool { return slices.Contains(s.subjects, subject) })
}

// take restores the subject, from the oldest set that has it.
func (r *restorableSets) take(subject string) bool {
	for i := range r.sets {
		s := &r.sets[i]
		j := slices.Index(s.subjects, subject)
		if j < 0 {
			continue
		}
		last := len(s.subjects) - 1
		s.subjects[j], s.subjects[last] = s.subjects[last], ""
		s.subjects = s.subjects[:last]
		r.total--
		r.spend(i)
		return true
	}
	return false
}

// displace takes one right to restore away, of the oldest set.
func (r *restorableSets) displace() {
	if len(r.sets) > 0 {
		r.spend(0)
	}
}

func (r *restorableSets) spend(i int) {
	if r.sets[i].credits--; r.sets[i].credits == 0 {
		r.drop(i)
	}
}

// free is how many subscriptions may be restored.
func (r *restorableSets) credits() int {
	n := 0
	for i := range r.sets {
		n += r.sets[i].credits
	}
	return n
}
