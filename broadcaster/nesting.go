package broadcaster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/status"
)

// A step is usually started with its job's Context. When the job ends that context, the
// application has not abandoned the step, as it does by ending a context of its own. So a run's
// Context carries the run, and a run that is started with it can tell the two apart.

type runKey struct{}

// runOf returns the run whose Context ctx is derived from, or nil.
func runOf(ctx context.Context) *Run {
	r, _ := ctx.Value(runKey{}).(*Run)
	return r
}

// causedEndOf reports whether r, or a run around it, has ended ctx. r may be nil.
func (r *Run) causedEndOf(ctx context.Context) bool {
	if r == nil || ctx.Err() == nil || !errors.Is(context.Cause(ctx), context.Cause(r.ctx)) {
		return false
	}
	return r.startCtx.Err() == nil || r.outer.causedEndOf(r.startCtx)
}

// rootContext returns the application's context, with which the outermost run was started.
func (r *Run) rootContext() context.Context {
	if r.outer != nil {
		return r.outer.rootContext()
	}
	return r.startCtx
}

// withDeadlineOf returns a context with the values and the deadline of ctx, but not its cancellation.
func withDeadlineOf(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(context.WithoutCancel(ctx), deadline)
	}
	return context.WithCancel(context.WithoutCancel(ctx))
}

// newLifetime returns the context of the heartbeats. Inside another run, followOuter ends it.
func (r *Run) newLifetime() (context.Context, context.CancelCauseFunc) {
	if r.outer == nil {
		return context.WithCancelCause(r.startCtx)
	}
	if _, limited := r.startCtx.Deadline(); !limited || r.startCtx.Done() == nil {
		return context.WithCancelCause(context.WithoutCancel(r.startCtx))
	}
	base, release := withDeadlineOf(r.startCtx)
	lifetime, end := context.WithCancelCause(expiry{base, r.startCtx})
	return lifetime, func(cause error) {
		end(cause)
		release()
	}
}

// expiry is the result of withDeadlineOf, with the cause that the original gives its deadline.
type expiry struct {
	context.Context
	original context.Context
}

// Value is how context.Cause finds a cause.
func (e expiry) Value(key any) any {
	if errors.Is(e.Err(), context.DeadlineExceeded) {
		<-e.original.Done() // its timer is due too
		if errors.Is(e.original.Err(), context.DeadlineExceeded) {
			return e.original.Value(key)
		}
	}
	return context.WithoutCancel(e.original).Value(key)
}

// nestedContext is the Context of a run inside another. Like a child of the context of StartRun, it
// has ended as soon as that one has, although followOuter runs in the background.
type nestedContext struct {
	context.Context
	run *Run
}

func (c nestedContext) Done() <-chan struct{} {
	c.run.followOuter()
	return c.Context.Done()
}

func (c nestedContext) Err() error {
	c.run.followOuter()
	return c.Context.Err()
}

// uninterrupted returns the context for a request that starts or leaves a run. Callers often pass a
// Context, which a user's cancel or a run's end event must not interrupt here.
func (r *Run) uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() != nil {
		return context.WithCancel(context.WithoutCancel(ctx))
	}
	shielded, cancel := withDeadlineOf(ctx)
	unregister := context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) && !r.causedEndOf(ctx) && !runOf(ctx).causedEndOf(ctx) {
			cancel()
		}
	})
	return shielded, func() {
		unregister()
		cancel()
	}
}

// after calls do when ctx ends, unless the run's lifetime ends first.
func (r *Run) after(ctx context.Context, do func()) {
	unregister := context.AfterFunc(ctx, do)
	context.AfterFunc(r.lifetimeCtx, func() { unregister() })
}

// followOuter reacts to the end of the context of StartRun, for a run inside another. It may be
// called at any time.
func (r *Run) followOuter() {
	if r.outer == nil || r.startCtx.Err() == nil {
		return
	}
	if deadline, ok := r.lifetimeCtx.Deadline(); ok && !time.Now().Before(deadline) {
		<-r.ctx.Done() // its timer is due too
		return
	}
	cause := context.Cause(r.startCtx)
	if !r.outer.causedEndOf(r.startCtx) {
		r.endLifetime(cause)
		return
	}
	r.nestingMu.Lock()
	defer r.nestingMu.Unlock()
	if r.committing > 0 || r.hasFollowed {
		return
	}
	r.hasFollowed = true
	switch cancelled := errors.Is(cause, ErrRunCancelled); {
	case r.hasCommitted(), cancelled && r.ignoresJobCancel: // the step goes on
	case cancelled:
		r.cancelRequested.Store(true)
		r.cancel(cause)
		r.after(r.outer.lifetimeCtx, r.stopHeartbeats) // the job may leave without ending its step
	default:
		r.endLifetime(cause)
	}
	root := r.rootContext()
	r.after(root, func() { r.endLifetime(context.Cause(root)) })
}

// beginCommit keeps the outer run from ending Context until endCommit.
func (r *Run) beginCommit() {
	r.followOuter()
	r.nestingMu.Lock()
	defer r.nestingMu.Unlock()
	r.committing++
}

func (r *Run) endCommit() {
	defer r.followOuter()
	r.nestingMu.Lock()
	defer r.nestingMu.Unlock()
	r.committing--
}

// catchUp learns of a cancel that watch has not heard of yet. r may be nil.
func (r *Run) catchUp(ctx context.Context) {
	if r == nil || r.cancelRequested.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.publisher.opts.AttemptTimeout)
	defer cancel()
	if state, _ := r.state(ctx); state.CancelRequested { // the caller goes on without it
		r.applyState(state, nil)
	}
}

// explainFailure finds out whether the work has failed because of a cancel, which a job and its
// steps each learn of separately.
func (r *Run) explainFailure(ctx context.Context, cause error) {
	r.followOuter()
	interrupted := errors.Is(cause, context.Canceled)
	if interrupted && r.job != nil && r.job.cancelRequested.Load() {
		r.cancelRequested.Store(true)
	}
	if interrupted || r.isStep || errors.Is(cause, ErrRunDone) {
		ctx, cancel := r.halfOfTime(ctx)
		defer cancel()
		r.catchUp(ctx)
	}
}

// skippedStepError is the error of StartRun for a step that is refused because of a cancel.
type skippedStepError struct {
	err error // an embedded error would make go doc list constructors apart from their types
}

func (e skippedStepError) Error() string { return e.err.Error() }
func (e skippedStepError) Unwrap() error { return e.err }

// doneError returns the error for a start that has found no work to do.
func (r *Run) doneError(ctx context.Context, state status.Run) error {
	err := fmt.Errorf("%w: %w", ErrRunDone, status.ErrRunEnded.Withf("run %q is completed or cancelled", r.id))
	if state.Parent == "" || state.State == status.RunCompleted {
		return err
	}
	r.job.catchUp(ctx)
	return skippedStepError{err}
}
