package apiclient

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Worker sends the requests of one attempt of a run.
type Worker struct {
	Client  Client
	Run     string
	Attempt status.Attempt // 0 for a run without attempts
}

// Do sends a request in the name of the attempt.
func (w Worker) Do(ctx context.Context, request status.RunRequest) (status.Run, error) {
	request.Run = w.Run
	request.Attempt = w.Attempt
	return w.Client.Do(ctx, request)
}

// Heartbeat postpones the run's timeout.
func (w Worker) Heartbeat(ctx context.Context) (status.Run, error) {
	return w.Do(ctx, status.RunRequest{Op: runop.Heartbeat})
}

// PassNoReturn makes the run uncancelable. The error is status.ErrRunCancelRequested if a cancel
// came first.
func (w Worker) PassNoReturn(ctx context.Context) (status.Run, error) {
	return w.Do(ctx, status.RunRequest{Op: runop.Update, Cancelable: new(false)})
}

// RunIsUnknown reports whether the server lacks the run, but not because it has deleted it. It may still
// do that.
func RunIsUnknown(err error) bool {
	return errors.Is(err, status.ErrRunNotFound) || errors.Is(err, status.ErrUnknownConversation)
}

// RunIsGone reports whether no later request about the run can succeed.
func RunIsGone(err error) bool {
	lostAccess := errors.Is(err, nats.ErrConnectionClosed) || errors.Is(err, status.ErrUnauthorized) // both follow a revoked key
	return RunIsUnknown(err) || lostAccess || errors.Is(err, ErrStopped)
}

// SendHeartbeats keeps a run with the timeout alive until stop is closed, and passes each outcome to
// observe. It returns when the heartbeats under way have ended, which ctx can force.
func (w Worker) SendHeartbeats(ctx context.Context, stop <-chan struct{}, timeout time.Duration, observe func(status.Run, error)) {
	KeepAlive(ctx, stop, timeout, func(ctx context.Context) { observe(w.Heartbeat(ctx)) })
}

// KeepAlive is Worker.SendHeartbeats for a caller that sends each heartbeat itself.
func KeepAlive(ctx context.Context, stop <-chan struct{}, timeout time.Duration, heartbeat func(context.Context)) {
	var underWay sync.WaitGroup
	defer underWay.Wait()
	interval := timeout / 4
	for range pause.Ticks(stop, interval) {
		underWay.Go(func() { // a slow or lost heartbeat must not delay the next
			ctx, cancel := context.WithTimeout(ctx, max(interval, time.Second))
			defer cancel()
			heartbeat(ctx)
		})
	}
}
