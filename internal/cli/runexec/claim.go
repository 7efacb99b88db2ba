package runexec

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/cli/subprocess"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	// claimTimeout is how long a job with Claim waits for its run.
	claimTimeout = 30 * time.Second
	// lookTimeout is how long any other job waits for the first reply about an id that may exist.
	lookTimeout = 2 * time.Second
)

// The exit codes of a command that SIGTERM or SIGKILL has ended.
const exitTerminated, exitKilled = 128 + 15, 128 + 9

// startReply is the outcome of the run's start.
type startReply struct {
	run status.Run
	err error
}

func isCancelled(run status.Run) bool { return run.CancelRequested || run.State == status.RunCancelled }

// isQueuedOrStep reports whether the run is a step, or has ever been queued.
func isQueuedOrStep(run status.Run) bool { return run.QueueTimeout != "" || run.Parent != "" }

// admit returns the run, if the server has replied in time, and decides whether the command starts.
// If not, the exit takes its place. It has Stopped set if this process must still end the run.
func (r *reporter) admit() (status.Run, *subprocess.Exit) {
	limit := min(lookTimeout, r.job.FlushTimeout)
	failed := r.startFailed
	if r.job.Claim {
		limit = claimTimeout
		failed = nil
	}
	var reply startReply
	select {
	case reply = <-r.started:
	case reply.err = <-failed:
	case <-time.After(limit):
		select {
		case reply.err = <-r.startFailed:
		default:
			reply.err = apiclient.ErrNoReply
		}
	}
	run := reply.run
	strict := r.job.Claim || isQueuedOrStep(reply.run)
	switch {
	case r.outlivesDeletion():
	case r.isStoppedByDeletion():
		return run, &subprocess.Exit{Code: exitTerminated, Err: fmt.Errorf("the command is skipped: run %q was deleted", r.job.Start.Run)}
	case strict && run.State == status.RunCompleted:
		return run, &subprocess.Exit{Err: fmt.Errorf("the command is skipped: run %q is already completed", run.ID)}
	case strict && isCancelled(run):
		return run, &subprocess.Exit{Code: exitTerminated, Err: fmt.Errorf("the command is skipped: run %q was cancelled", run.ID)}
	case isCancelled(run):
		err := fmt.Errorf("the command is skipped: run %q was cancelled; to run it again, use another --id", run.ID)
		return run, &subprocess.Exit{Code: exitTerminated, Stopped: reply.err == nil, Err: err}
	case strict && reply.err != nil:
		return run, &subprocess.Exit{Code: 1, Err: fmt.Errorf("the command is not started: cannot claim its run: %w", reply.err)}
	}
	return run, nil
}

// begin starts the run. If that has ended and the command starts all the same, it starts another
// run, so that neither says something untrue about the command.
func (r *reporter) begin(ctx context.Context) (status.Run, error) {
	run, err := r.start(ctx)
	r.started <- startReply{run, err}
	if !run.State.Ended() {
		return run, err
	}
	select {
	case <-r.admitted:
	case <-ctx.Done():
		return run, err
	}
	if isCancelled(run) { // the reply has come too late for admit
		r.stop()
	}
	if run.Parent != "" { // another run would escape the parent's cancel
		return run, err
	}
	r.job.Warn(fmt.Errorf("run %q is already %s: the command is reported as run %q", run.ID, run.State, r.spareID))
	r.job.Start.Run = r.spareID
	if len(r.job.Start.Controllers) == 0 {
		r.job.Start.Controllers = run.Controllers
	}
	return r.start(ctx)
}

// AwaitEnclosingRun waits for the start of a step's parent, if an enclosing Exec reports that.
func AwaitEnclosingRun(ctx context.Context, c status.ConversationID, parent string) error {
	enclosing, nested := FindParent()
	if !nested || enclosing.Conversation != c || enclosing.run != parent {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	if reply, err := enclosing.call(ctx, statusPath); err != nil && !reply.OutlivesDeletion {
		return fmt.Errorf("the parent run is not reported: %w", err)
	}
	return nil
}

// title returns the title for the start. The default does not replace a title that the run
// was queued with.
func (r *reporter) title(ctx context.Context) (string, error) {
	if r.job.Start.Title != "" || r.isNew {
		return cmp.Or(r.job.Start.Title, r.program), nil
	}
	run, err := r.client.Try(ctx, apiclient.GetState(r.job.Start.Run))
	switch {
	case err == nil && isQueuedOrStep(run) && run.Title != "":
		return "", nil
	case apiclient.Temporary(err):
		return "", err
	}
	return r.program, nil // the start has the same error, if it matters
}
