package catalog

import (
	"cmp"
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
	waiting byQuestion
	lastEnd int64 // Unix nanoseconds
}

// attach makes a new entry a step of parent, which is nil if it has none.
func (e *Entry) attach(parent *Entry) {
	if parent == nil {
		return
	}
	if parent.steps == nil {
		parent.steps = &steps{}
	}
	e.parent = parent
	e.keptForParent = !parent.pastRetryWindow
	parent.steps.order = append(parent.steps.order, e)
}

func (e *Entry) detach() {
	if e.parent != nil {
		s := e.parent.steps
		s.order = deleteAt(s.order, slices.Index(s.order, e))
	}
}

// count adds an entry to the totals of its conversation and its parent, or removes it if n is -1.
func (in *conversation) count(e *Entry, n int) {
	job := e.Job()
	isOpen := !e.State.Ended()
	waits := e.State == status.RunWaiting
	switch {
	case job != e:
		job.steps.count(e, n)
	case isOpen && e.queued:
		in.queued += n
	case isOpen:
		in.held += n
	}
	if waits {
		in.asking.set(e, n > 0)
	}
	if n > 0 || e.Deleted { // otherwise the entry is added again after its change
		in.trackJob(job)
	}
}

func (s *steps) count(e *Entry, n int) {
	state.CountStep(&s.counts, e.State, e.queued, n)
	if !e.State.Ended() || e.IsHeld() {
		s.open += n
	}
	if e.Tombstone {
		s.deleted += n
	}
	if e.State == status.RunWaiting {
		s.waiting.set(e, n > 0)
	}
}

// Job returns the parent of a step, and any other entry itself.
func (e *Entry) Job() *Entry { return cmp.Or(e.parent, e) }

// waitingStep returns the step with the newest open question, or nil.
func (e *Entry) waitingStep() *Entry {
	if e.steps == nil {
		return nil
	}
	return e.steps.waiting.newest()
}

// Parent returns the entry of a step's parent, or nil.
func (e *Entry) Parent() *Entry { return e.parent }

// ParentID returns the id of a step's parent, even a missing one, or "".
func (e *Entry) ParentID() string { return e.parentID }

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
		f.Steps = s.counts
		f.OpenSteps = s.open
		f.LastStepEnd = time.Unix(0, s.lastEnd)
	}
	return f
}
