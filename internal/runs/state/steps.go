package state

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

// MaxSteps is how many steps a run may have.
const MaxSteps = 1000

// Family is what the rules need to know about a run's parent and its steps.
type Family struct {
	// Parent is zero unless the run is a step, or is about to start as one, and its parent exists.
	Parent Parent
	Steps  status.StepCounts
	// OpenSteps also counts those whose start or restart is being stored.
	OpenSteps   int
	LastStepEnd time.Time
}

func (f Family) hasSteps() bool { return f.OpenSteps > 0 || f.Steps != status.StepCounts{} }

// Parent describes the parent of a step.
type Parent struct {
	State         status.RunState
	Controllers   []status.UserID
	NotCancelable bool // by its setting, or because it has passed its point of no return
	Cancelled     bool // a cancel was requested, or it has ended as cancelled
	CancelledBy   status.UserID
	IsStep        bool
	Steps         int
}

func (p Parent) isMissing() bool { return p.State == "" }

// AsParent describes the run to its steps. The caller counts them.
func (r Record) AsParent() Parent {
	if r.State == "" || r.Tombstone {
		return Parent{}
	}
	return Parent{
		State:         r.State,
		Controllers:   r.Controllers,
		NotCancelable: !r.isCancelable(),
		Cancelled:     r.isCancelled(),
		CancelledBy:   r.CancelledBy,
		IsStep:        r.Parent != "",
	}
}

// CountStep adds n steps in a state to the counts.
func CountStep(c *status.StepCounts, s status.RunState, queued bool, n int) {
	switch {
	case s == status.RunRunning && queued:
		c.Queued += n
	case s == status.RunRunning:
		c.Running += n
	case s == status.RunWaiting:
		c.Waiting += n
	case s == status.RunCompleted:
		c.Completed += n
	case s == status.RunFailed:
		c.Failed += n
	case s == status.RunCancelled:
		c.Cancelled += n
	case s == status.RunTimedOut:
		c.TimedOut += n
	}
}

// checkNewStep returns an error unless a new run may have the parent that its start names.
func checkNewStep(req status.RunRequest, p Parent) error {
	switch {
	case req.Parent == "":
	case p.isMissing():
		return status.ErrRunNotFound.Withf("parent run %q is not found: start or queue it first, in the same conversation",
			req.Parent)
	case p.IsStep:
		return status.ErrBadParent.Withf("run %q is a step, and a step cannot have steps: use its parent as the parent", req.Parent)
	case p.State == status.RunCompleted:
		return status.ErrRunEnded.Withf("parent run %q is completed, and takes no more steps", req.Parent)
	case p.Steps >= MaxSteps:
		return status.ErrRunLimit.Withf("run %q has %d steps, which is the limit: give each step more of the work",
			req.Parent, p.Steps)
	}
	return nil
}

// checkSameParent returns an error if a start names another parent than the run has.
func (r Record) checkSameParent(req status.RunRequest) error {
	switch {
	case req.Parent == "" || req.Parent == r.Parent:
		return nil
	case r.Parent == "":
		return status.ErrBadParent.Withf("run %q exists and is not a step: use another id, or give parent in its first start", r.ID)
	}
	return status.ErrBadParent.Withf("run %q is a step of %q: use another id for a step of %q", r.ID, r.Parent, req.Parent)
}

// ControllersIn returns who may cancel the run, or nil for everyone. A step without a list of its
// own follows its parent's, and nobody controls it if the parent is missing.
func (r Record) ControllersIn(f Family) []status.UserID {
	switch {
	case r.Controllers != nil || r.Parent == "":
		return r.Controllers
	case f.Parent.isMissing():
		return []status.UserID{}
	}
	return f.Parent.Controllers
}
