package broadcaster

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

func (r *Run) startHeartbeats(timeout time.Duration) {
	beating, stop := context.WithCancel(r.lifetimeCtx)
	r.stopHeartbeats = stop
	r.heartbeatsDone = make(chan struct{})
	go func() {
		defer close(r.heartbeatsDone)
		r.worker().SendHeartbeats(r.lifetimeCtx, beating.Done(), timeout, func(state status.Run, err error) {
			r.applyState(state, runError(r.id, runop.Heartbeat, err))
		})
	}()
}

// finishHeartbeats waits for the heartbeats under way. Over HTTP, one could otherwise arrive after
// a release, and take the run again.
func (r *Run) finishHeartbeats(ctx context.Context) {
	r.stopHeartbeats()
	select {
	case <-r.heartbeatsDone:
	case <-time.After(r.publisher.opts.AttemptTimeout):
	case <-ctx.Done():
	}
}

// watch follows the run's events until its context ends.
func (r *Run) watch(rev uint64) {
	backoff := pause.Backoff{First: r.publisher.opts.RetryWait, Max: maxRetryWait}
	for r.ctx.Err() == nil && !r.isDeleted.Load() {
		state, err := r.poll(r.ctx, rev)
		r.applyState(state, err)
		if err != nil {
			backoff.Wait(r.ctx.Done())
			continue
		}
		backoff.Reset()
		rev = state.Rev
	}
}

// poll waits for an event after rev.
func (r *Run) poll(ctx context.Context, rev uint64) (status.Run, error) {
	state, err := within(ctx, r.publisher.opts.Timeout+apiclient.LongPoll, func(ctx context.Context) (status.Run, error) {
		return r.publisher.client(r.conversation, r.began).AwaitChange(ctx, r.id, rev)
	})
	if err != nil && ctx.Err() != nil {
		return state, context.Cause(ctx)
	}
	return state, r.noteDeletion(runError(r.id, runop.Get, err))
}

// applyState ends the run's contexts if a reply calls for it.
func (r *Run) applyState(state status.Run, err error) {
	if state.CancelRequested {
		r.cancelRequested.Store(true)
	}
	switch {
	case errors.Is(r.noteDeletion(err), status.ErrRunDeleted), r.isDeleted.Load():
	case apiclient.RunIsGone(err), errors.Is(err, status.ErrWrongAttempt):
		r.stop(err)
	case state.Attempt > r.Attempt():
		r.stop(status.ErrWrongAttempt.Withf("attempt %d of run %q has replaced attempt %d", state.Attempt, r.id, r.Attempt()))
	case state.State.Ended():
		r.stop(status.ErrRunEnded)
	case state.CancelRequested:
		r.job.catchUp(r.ctx) // so that the job and its other steps know why this one stops
		r.cancel(ErrRunCancelled)
	}
}
