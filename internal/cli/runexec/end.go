package runexec

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// end reports the command's exit. timeout limits the wait for the server.
func (r *reporter) end(ctx context.Context, timeout time.Duration, attempt status.Attempt, outputIncomplete bool) error {
	deadline := time.Now().Add(timeout)
	beat, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	run, err := r.worker(attempt).Heartbeat(beat)
	if err != nil {
		return err
	}
	request := status.RunRequest{Op: runop.End}
	request.Result, _ = json.Marshal(struct { // always encodes
		ExitCode         int  `json:"exit_code"`
		OutputIncomplete bool `json:"output_incomplete,omitempty"`
	}{r.exit.Code, outputIncomplete})
	var reason error
	began := time.Now()
	if request.State, reason = r.settle(ctx, run); reason != nil {
		request.Error, _ = json.Marshal(r.job.Secrets.Text(reason.Error())) // strings always encode
	}
	ctx, cancel = context.WithDeadline(context.WithoutCancel(ctx), deadline.Add(time.Since(began)))
	defer cancel()
	_, err = r.worker(attempt).Do(ctx, r.sentBytes.In(request, attempt))
	return err
}

// settle returns the run's final state and error. A nested command can notice a cancel, and make
// the command exit, before watch does. Then settle stops what the command has left behind.
func (r *reporter) settle(ctx context.Context, run status.Run) (status.RunState, error) {
	exit := r.exit
	refused := r.currentState().refused
	if !refused && run.CancelRequested {
		refused = r.questions.closedByCancel(run) || hasCancelledStep(run)
	}
	// A program that handles SIGTERM often stops early with 0. The signal of an enclosing Exec can also
	// end a step before the server has passed the job's cancel on to it.
	isCancelableStep := run.Parent != "" && run.Cancelable
	mayHaveStopped := exit.Code == 0 || isCancelableStep
	signalled := exit.Signalled
	if !signalled && mayHaveStopped && r.process.WasToldToEnd() {
		signalled = run.CancelRequested || isEnclosingCancelled(ctx)
	}
	cutShort := signalled || exit.Interrupted || refused
	failure := cmp.Or(exit.Err, fmt.Errorf("exit code %d", exit.Code))
	switch {
	case exit.Code == 0 && !cutShort && exit.Survivors == nil:
		return status.RunCompleted, nil
	case exit.Stopped:
	case run.CancelRequested, refused, signalled:
		exit.Survivors = r.process.StopRest()
	default:
		return status.RunFailed, failure
	}
	switch {
	case exit.Survivors != nil:
		return status.RunFailed, exit.Survivors
	case run.NoReturnAttempt != 0:
		return status.RunFailed, fmt.Errorf("a cancel stopped the command, but attempt %d may have committed its work", run.NoReturnAttempt)
	case exit.Err != nil:
	case exit.Code == exitTerminated, exit.Code == exitKilled, refused && exit.Code <= 1, exit.Code == 0 && !exit.Interrupted:
		failure = nil // it only repeats the cancel
	case exit.Code == 0:
		failure = errors.New("the command exited with 0, but the cancel had killed some of its processes")
	}
	return status.RunCancelled, failure
}

func hasCancelledStep(run status.Run) bool { return run.Children != nil && run.Children.Cancelled > 0 }

// isEnclosingCancelled reports whether an enclosing Exec is stopping its command, and so this
// process, for a cancel.
func isEnclosingCancelled(ctx context.Context) bool { return askEnclosing(ctx).Cancelled }

// askEnclosing returns the reply for cancelledPath, which is zero without an enclosing Exec.
func askEnclosing(ctx context.Context) syncReply {
	enclosing, nested := FindParent()
	if !nested {
		return syncReply{}
	}
	ctx, cancel := context.WithTimeout(ctx, enclosingTimeout)
	defer cancel()
	reply, _ := enclosing.call(ctx, cancelledPath) // one that has gone stops nothing
	return reply
}
