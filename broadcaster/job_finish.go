package broadcaster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

// omittedResult is stored for a result that the server would reject.
var omittedResult = []byte(`{"result_omitted":true}`)

// recordHalt passes on an error for the work. It remembers those after which the work has not finished,
// whatever it returns.
func (j *Job) recordHalt(err error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	beginsToWait := err == errWaiting && j.halted == nil
	if err == ErrRunCancelled || beginsToWait {
		j.halted = err
	}
	return err
}

// setUnfinished sets the error that takes the place of a nil from the work.
func (j *Job) setUnfinished(err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.unfinished = err
}

// checkGoesOn returns an error for the work if it should have stopped, and records that.
func (j *Job) checkGoesOn() error {
	j.mu.Lock()
	halted := j.halted
	j.mu.Unlock()
	return j.recordHalt(cmp.Or(halted, context.Cause(j.ctx)))
}

// finish reports what the work has returned. Its error is exactly errWaiting or ErrRunCancelled if the
// queue must not retry. ctx is the caller's.
func (j *Job) finish(ctx context.Context, result any, err error) error {
	j.mu.Lock()
	end := workEnd{err: cmp.Or(err, j.halted, j.unfinished), halted: j.halted}
	j.mu.Unlock()
	end.cancelRequested = j.claim.Cancelled() || errors.Is(context.Cause(j.ctx), ErrRunCancelled)
	end.isShutdown = ctx.Err() == context.Canceled
	request, err := j.withOptions(end).decide()
	if err == nil {
		return j.complete(request, result)
	}
	run := j.leave(request)
	if dismissal := j.claim.Dismissal(); dismissal != nil {
		return j.obey(dismissal)
	}
	if run.CancelRequested {
		return ErrRunCancelled
	}
	return err
}

// reportCrash reports work that has not returned.
func (j *Job) reportCrash(err error) {
	request, _ := j.withOptions(workEnd{err: err}).decide() // the call does not return either
	j.leave(request)
}

// withOptions adds what users see of an error, and who continues the work: the job of a step, and the
// queue after a failure.
func (j *Job) withOptions(end workEnd) workEnd {
	end.errors = errorPolicy{j.opts.OnError, runop.HiddenJobError, j.logger()}
	end.isStep = j.parent != nil
	end.hasQueue = j.opts.Queue.Retry != nil
	if end.hasQueue && end.hasOwnError() {
		end.retry = j.opts.Queue.Retry(end.err)
	}
	return end
}

func (j *Job) complete(request status.RunRequest, result any) error {
	if j.ctx.Err() != nil {
		j.logger().Warn("the work returned nil after it was told to stop, so it counts as completed: if it was cut short, return an error or use Job.Stream")
	}
	data, err := strictjson.Encode(result)
	if err != nil {
		data = omittedResult
	}
	request.Result = data
	if err != nil || !isStorableResult(data) {
		j.logger().Warn("the result of a job is left out", "error", cmp.Or(err, errors.New("it is too large, or nests too deep")))
		request.Result = omittedResult
	}
	j.leave(request)
	if dismissal := j.claim.Dismissal(); dismissal != nil {
		return j.obey(dismissal)
	}
	return j.decodeResult(data)
}

// isStorableResult reports whether the server accepts a result of this size and depth.
func isStorableResult(data []byte) bool {
	return len(data) <= runop.MaxResultBytes && runop.IsWithinDepth(data)
}

// leave sends the last request. The run is zero if that has failed.
func (j *Job) leave(request status.RunRequest) status.Run {
	run, err := j.claim.Leave(j.reports.finish, request)
	if err == nil {
		return run
	}
	isLeftToJob := j.parent != nil && apiclient.Temporary(err) // a job waits for its steps' reports
	if !isLeftToJob {
		j.logger().Warn("the server has not stored the outcome of a job", "error", err)
	}
	return run
}

// obey returns the call's error for a jobclaim.Claim.Dismissal.
func (j *Job) obey(dismissal error) error {
	switch dismissal {
	case jobclaim.ErrCompleted:
		j.logSkip("it is already completed")
		return j.decodeResult(j.claim.Run().Result)
	case ErrRunCancelled:
		j.logSkip("it was cancelled")
	case jobclaim.ErrDeleted:
		j.logSkip("it was deleted")
		return ErrRunCancelled
	}
	return dismissal
}

// logSkip warns of a job, because two jobs may share an id. Steps are skipped in every retry.
func (j *Job) logSkip(reason string) {
	logger := slog.With("conversation", j.conversation, "run", j.id, "reason", reason)
	if j.parent != nil {
		logger.Info("a step is skipped")
		return
	}
	logger.Warn("a job is skipped")
}

func (j *Job) decodeResult(data []byte) error {
	if j.opts.Result == nil {
		return nil
	}
	if data == nil { // the server does not store null
		data = []byte("null")
	}
	if bytes.Equal(data, omittedResult) {
		return fmt.Errorf("run %q is completed, but its result was not stored: return at most %d bytes of JSON", j.id, runop.MaxResultBytes)
	}
	return runError(j.id, "result", json.Unmarshal(data, j.opts.Result))
}
