package runexec

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

// errCancelled is the error of a point of no return that a cancel has preceded.
var errCancelled = errors.New("the run was cancelled")

// PassNoReturn returns nil only if no cancel was or will be accepted for the run, or for the run of
// any enclosing Exec, whose cancel would stop this command too.
func (p Parent) PassNoReturn(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := p.passNoReturn(ctx); err != nil {
		return fmt.Errorf("the point of no return is not passed: %w", err)
	}
	return nil
}

func (p Parent) passNoReturn(ctx context.Context) error {
	reply, err := p.call(ctx, noReturnPath)
	switch {
	case reply.Cancelled:
		return errCancelled
	case err == nil && !reply.Passed:
		return errors.New("the enclosing `statuswire exec` is too old: upgrade it")
	}
	return err
}

func (r *reporter) passNoReturn(ctx context.Context, attempt status.Attempt) (err error) {
	if enclosing, nested := FindParent(); nested {
		if err := enclosing.passNoReturn(ctx); err != nil {
			return fmt.Errorf("enclosing run %q: %w", enclosing.run, err)
		}
	}
	_, err = r.worker(attempt).PassNoReturn(ctx)
	switch {
	case err == nil && r.fate.Commit(), r.outlivesDeletion():
		return nil
	case r.isStoppedByDeletion():
		return jobclaim.ErrDeleted
	case errors.Is(err, status.ErrRunCancelRequested):
		return errCancelled
	}
	return err
}
