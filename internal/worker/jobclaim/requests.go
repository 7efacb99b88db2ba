package jobclaim

import (
	"cmp"
	"context"
	"errors"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// Do sends a request of the attempt, and retries it until ctx ends.
func (c *Claim) Do(ctx context.Context, request status.RunRequest) (status.Run, error) {
	if request.Op == runop.Release {
		request.Worker = c.start.Worker
	}
	return c.send(ctx, func(attempt status.Attempt) (status.Run, error) {
		run, err := apiclient.Worker{Client: c.deps.Client, Run: c.start.Run, Attempt: attempt}.Do(ctx, c.sent.In(request, attempt))
		// The server ends a cancelled run at its release.
		releasesCancelled := request.Op == runop.Release && run.CancelRequested
		hasEndedIt := request.Op == runop.End || releasesCancelled
		if run.State.Ended() && !hasEndedIt {
			err = status.ErrRunEnded
		}
		return run, err
	})
}

func (c *Claim) heartbeat(ctx context.Context) error {
	_, err := c.Do(ctx, status.RunRequest{Op: runop.Heartbeat})
	return err
}

// AwaitChange is apiclient.Client.AwaitChange for as long as the worker holds the run.
func (c *Claim) AwaitChange(ctx context.Context, rev uint64) (status.Run, error) {
	return c.send(ctx, func(attempt status.Attempt) (status.Run, error) {
		run, err := c.deps.Client.AwaitChange(ctx, c.start.Run, rev)
		if err == nil && (run.State.Ended() || run.Attempt != attempt) {
			err = status.ErrRunEnded
		}
		return run, err
	})
}

// send calls try, and again after each rejoin that its error calls for.
func (c *Claim) send(ctx context.Context, try func(status.Attempt) (status.Run, error)) (status.Run, error) {
	if err := c.awaitHeld(ctx); err != nil {
		return status.Run{}, err
	}
	for {
		run, err := try(c.Run().Attempt)
		switch {
		case err == nil:
			c.observe(run)
		case errors.Is(err, status.ErrRunCancelRequested):
			c.observe(status.Run{CancelRequested: true})
			err = ErrCancelled
		case errors.Is(err, status.ErrRunEnded), errors.Is(err, status.ErrWrongAttempt):
			err = c.rejoin(ctx)
			if err == nil {
				continue
			}
		case errors.Is(err, status.ErrRunDeleted):
			err = c.NoteDeletion(err)
		case apiclient.RunIsGone(err):
			c.abort(err)
		}
		return run, err
	}
}

// rejoin asks the server whether the worker may go on. After lost writes, it does so in a new attempt.
func (c *Claim) rejoin(ctx context.Context) error {
	select {
	case c.rejoining <- struct{}{}:
		defer func() { <-c.rejoining }()
	case <-ctx.Done():
		return apiclient.ErrNoReply
	}
	start := c.start
	start.Attempt = c.Run().Attempt
	start.IfExists = true
	run, err := c.sendStart(ctx, start)
	if err == nil && run.Attempt != start.Attempt {
		err = c.markLostText(ctx, run.Attempt)
	}
	switch {
	case err == nil:
		c.run.Store(&run)
	case ctx.Err() == nil: // after Leave has stopped the watch, the reply may show the worker's own end
		c.abort(err)
	}
	return cmp.Or(context.Cause(c.ctx), err)
}
