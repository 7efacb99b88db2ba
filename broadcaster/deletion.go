package broadcaster

import (
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

// A deletion stops the work of a Run as a cancel does. Work that has passed its point of no return goes
// on instead, and what it reports is discarded.

// noteDeletion reacts if err says that the run was deleted. It returns the error for the caller.
func (r *Run) noteDeletion(err error) error {
	if !errors.Is(err, status.ErrRunDeleted) || r.stop == nil { // EndRun has no work to stop
		return err
	}
	r.isDeleted.Store(true)
	if r.job.hasCommitted() {
		r.fate.Commit()
	}
	if r.fate.Delete() {
		r.cancelRequested.Store(true)
		r.stop(jobclaim.ErrDeleted)
	}
	return jobclaim.ErrDeleted
}

// hasCommitted reports whether this worker has passed the point of no return. r may be nil.
func (r *Run) hasCommitted() bool { return r != nil && r.fate.IsCommitted() }

// outlivesDeletion reports whether the run is deleted, and its work goes on.
func (r *Run) outlivesDeletion() bool { return r.isDeleted.Load() && r.hasCommitted() }

// startDeleted takes the place of the reply to a start that a deletion has refused.
func (r *Run) startDeleted(request status.RunRequest, refusal error) (status.Run, error) {
	if !r.job.hasCommitted() {
		err := fmt.Errorf("%w: %w", ErrRunDone, refusal)
		if request.Parent != "" {
			err = skippedStepError{err}
		}
		return status.Run{}, err
	}
	r.fate.Commit()
	r.isDeleted.Store(true)
	return status.Run{State: status.RunRunning, Parent: request.Parent, Replace: request.Replace, Timeout: "1h"}, nil
}
