package jobclaim

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// unknownInterval is the time between two looks at a run that the server does not know.
const unknownInterval = 2 * time.Second

var (
	// ErrDeleted stops the work of a deleted run. It also matches ErrCancelled and status.ErrRunDeleted.
	ErrDeleted error = deletedError{}
	// errDeletedLate ends the claim of work that goes on.
	errDeletedLate = fmt.Errorf("%w after its point of no return", ErrDeleted)
)

type deletedError struct{}

func (deletedError) Error() string   { return "the run was deleted" }
func (deletedError) Unwrap() []error { return []error{ErrCancelled, status.ErrRunDeleted} }

// Fate records which came first: the point of no return, or the deletion of the run. Only in the second
// case does the deletion stop the work. The zero value has seen neither.
type Fate struct{ first atomic.Int32 }

const (
	undecided int32 = iota
	committed
	deleted
)

// Commit records that the server has confirmed the point of no return, and reports whether that came first.
func (f *Fate) Commit() bool { return f.decide(committed) }

// Delete records the deletion, and reports whether that came first.
func (f *Fate) Delete() bool { return f.decide(deleted) }

// IsCommitted reports whether the point of no return came first.
func (f *Fate) IsCommitted() bool { return f.first.Load() == committed }

func (f *Fate) decide(event int32) bool {
	f.first.CompareAndSwap(undecided, event)
	return f.first.Load() == event
}

// AfterNoReturn takes the outcome of a request for the point of no return. It returns nil if the work
// may commit.
func (c *Claim) AfterNoReturn(err error) error {
	switch {
	case err == nil && !c.fate.Commit():
		return ErrDeleted
	case errors.Is(err, status.ErrRunDeleted) && c.fate.IsCommitted():
		return nil
	}
	return err
}

// NoteDeletion ends the claim if err says that the run was deleted. It returns the error for the work.
func (c *Claim) NoteDeletion(err error) error {
	if !errors.Is(err, status.ErrRunDeleted) {
		return err
	}
	c.abort(err)
	return c.causeOf(err)
}

// awaitDeletion stops work that goes on unreported, if its run is deleted before Leave is called.
func (c *Claim) awaitDeletion() {
	for range pause.Ticks(c.working.Done(), unknownInterval) {
		ctx, cancel := context.WithTimeout(c.working, c.deps.Patience)
		_, err := c.deps.Client.Try(ctx, apiclient.GetState(c.start.Run))
		cancel()
		if errors.Is(c.NoteDeletion(err), ErrDeleted) {
			return
		}
	}
}

// causeOf returns the cause with which an error ends the claim.
func (c *Claim) causeOf(err error) error {
	switch {
	case !errors.Is(err, status.ErrRunDeleted):
		return err
	case c.fate.Delete():
		return ErrDeleted
	}
	return errDeletedLate
}
