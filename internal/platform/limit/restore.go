package limit

import (
	"slices"
	"time"
)

// RestorePeriod is how long a closed connection's subscriptions can be restored for free.
const RestorePeriod = 2 * time.Minute

// MaxRestorable is the maximum number of restorable subscriptions per user. Beyond it the
// oldest sets are dropped, and restoring them counts as a change.
const MaxRestorable = 1024

// restorableSets holds the subscriptions that a user can restore for free, with one set per
// closed connection, oldest first.
//
// Credits cannot be accumulated to evade the limit. Only a counted SUB creates a subscription;
// closing a connection turns its subscriptions into credits, and a free SUB turns a credit
// back. That alone would let a user collect credits for several sets and swap between them by
// reconnecting. Therefore every other SUB also consumes a credit, if there is one.
// Subscriptions plus credits thus grow only when no credits remain, and never exceed the number
// of subscriptions held at one time. TestRestoreCreditsCannotBeAccumulated checks both
// properties.
type restorableSets struct {
	sets  []restorableSet
	total int // total subjects in all sets
}

// restorableSet holds the subjects of one closed connection.
type restorableSet struct {
	expires  time.Duration
	subjects []string // not restored yet
	credits  int      // free restores left, from 1 to len(subjects)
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

// add stores a copy of the subjects as a new set, truncated to MaxRestorable.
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

// clone returns a deep copy.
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

// take restores the subject from the oldest set that has it, and reports whether one did.
func (r *restorableSets) take(subject string) bool {
	for i := range r.sets {
		s := &r.sets[i]
		j := slices.Index(s.subjects, subject)
		if j < 0 {
			continue
		}
		last := len(s.subjects) - 1
		s.subjects[j] = s.subjects[last]
		s.subjects[last] = ""
		s.subjects = s.subjects[:last]
		r.total--
		r.spend(i)
		return true
	}
	return false
}

// displace consumes one credit of the oldest set.
func (r *restorableSets) displace() {
	if len(r.sets) > 0 {
		r.spend(0)
	}
}

func (r *restorableSets) spend(i int) {
	r.sets[i].credits--
	if r.sets[i].credits == 0 {
		r.drop(i)
	}
}

// credits returns the number of subscriptions that can be restored.
func (r *restorableSets) credits() int {
	n := 0
	for i := range r.sets {
		n += r.sets[i].credits
	}
	return n
}
