package catalog

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// steps indexes the steps of a run. The totals are kept up to date, so that a change of one step
// does not cost more among many.
type steps struct {
	order   []*Entry // by start time
	counts  status.StepCounts
	open    int // see state.Family.OpenSteps
	deleted int // tombstones, which stay in counts
	waiting map[*Entry]struct{}
	lastEnd int64 // Unix nanoseconds
}

// attach makes a new entry a step of parent, which is nil if it has none.
func (e *Entry) attach(parent *Entry) {
	if parent == nil {
		return
	}
	if parent.steps == nil {
		parent.steps = &steps{waiting: map[*Entry]struct{}{}}
	}
	e.parent, e.keptForParent = parent, !parent.pastRetryWindow
	parent.steps.order = append(parent.steps.order, e)
}

func (e *Entry) detach() {
	if e.parent != nil {
		e.parent.steps.order = slices.DeleteFunc(e.parent.steps.order, func(other *Entry) bool { return other == e })
	}
}

// count adds an entry to the totals of its conversation and its parent, or removes it if n is -1.
func (in *conversation) count(e *Entry, n int) {
	job, isOpen := e, !e.State.Ended()
	if e.parent != nil {
		job = e.parent
		s := job.steps
		state.CountStep(&s.counts, e.State, e.queued, n)
		if isOpen || e.holders > 0 {
			s.open += n
		}
		if e.Tombstone {
			s.deleted += n
		}
		setMember(s.waiting, e, n > 0 && e.State == status.RunWaiting)
	} else if isOpen {
		in.open += n
	}
	setMember(in.jobs, job, !job.Deleted && (!job.State.Ended() || job.HasOpenSteps()))
}

func setMember(set map[*Entry]struct{}, e *Entry, isMember bool) {
	if isMember {
		set[e] = struct{}{}
	} else {
		delete(set, e)
	}
}

// Parent returns the entry of a step's parent, or nil.
func (e *Entry) Parent() *Entry { return e.parent }

// Steps returns the steps of a run, by start time. e may be nil. Do not modify or keep the result.
func (e *Entry) Steps() []*Entry {
	if e == nil || e.steps == nil {
		return nil
	}
	return e.steps.order
}

// HasOpenSteps reports whether a step of the run is open, or may be about to restart.
func (e *Entry) HasOpenSteps() bool { return e.steps != nil && e.steps.open > 0 }

// AsParent describes the run to its steps. e may be nil.
func (e *Entry) AsParent() (p state.Parent) {
	if e != nil && !e.Deleted {
		p = e.asParent
		if s := e.steps; s != nil {
			p.Steps = len(s.order) - s.deleted
		}
	}
	return p
}

// Family describes the run's parent and steps.
func (e *Entry) Family() state.Family {
	f := state.Family{Parent: e.parent.AsParent()}
	if s := e.steps; s != nil {
		f.Steps, f.OpenSteps, f.LastStepEnd = s.counts, s.open, time.Unix(0, s.lastEnd)
	}
	return f
}
