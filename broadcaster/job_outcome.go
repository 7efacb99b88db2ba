package broadcaster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/apiclient"
	"github.com/statuswire/statuswire/internal/protocol/jobclaim"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// errWaiting unwinds work that waits for an answer without a worker.
var errWaiting = errors.New("the job waits for an answer: return this error from the work")

// omittedResult is stored for a result that the server would reject.
var omittedResult = []byte(`{"result_omitted":true}`)

// note passes on an error for the work. It remembers those after which the work has not finished,
// whatever it returns.
func (j *Job) note(err error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err == ErrRunCancelled || err == errWaiting && j.halted == nil {
		j.halted = err
	}
	return err
}

// checkGoesOn returns an error if the work should have stopped.
func (j *Job) checkGoesOn() error {
	j.mu.Lock()
	halted := j.halted
	j.mu.Unlock()
	return j.note(cmp.Or(halted, context.Cause(j.ctx)))
}

// finish reports what the work has returned. Its error is exactly errWaiting or ErrRunCancelled if the
// queue must not retry. ctx is the caller's.
func (j *Job) finish(ctx context.Context, result any, err error) error {
	j.mu.Lock()
	halted := j.halted
	err = cmp.Or(err, halted, j.commitErr)
	j.mu.Unlock()
	isCancelled := halted == ErrRunCancelled || j.claim.Cancelled() || context.Cause(j.ctx) == ErrRunCancelled || errors.Is(err, ErrRunCancelled)
	var request status.RunRequest
	switch {
	case err == nil:
		return j.complete(result)
	case isCancelled:
		request = status.RunRequest{Op: runop.End, State: status.RunCancelled}
		if !onlyCancellation(err) && !errors.Is(err, errWaiting) {
			request.Error = j.failure(err, false).Error
		}
		err = ErrRunCancelled
	case halted == errWaiting:
		request, err = j.release(), errWaiting
	default:
		request = j.failure(err, ctx.Err() == context.Canceled)
	}
	run := j.leave(request)
	if decision := j.claim.Decision(); decision != nil {
		return j.obey(decision)
	}
	if run.CancelRequested {
		return ErrRunCancelled
	}
	return err
}

func (j *Job) release() status.RunRequest {
	return status.RunRequest{Op: runop.Release, WithParent: j.parent != nil}
}

// failure returns the request for work that has ended with an error.
func (j *Job) failure(err error, isShutdown bool) status.RunRequest {
	var retry Retry
	hasQueue := j.opts.Queue.Retry != nil
	if hasQueue {
		retry = j.opts.Queue.Retry(err)
	}
	request := j.release()
	request.RetryIn = durationOrNone(max(retry.After, 0))
	switch {
	case retry.Postponed, isShutdown && (retry.Follows || !hasQueue || j.parent != nil):
		request.KeepTimeout = !hasQueue // nothing says that a worker will come
		return request
	case !retry.Follows:
		request = status.RunRequest{Op: runop.End, State: status.RunFailed}
	}
	request.Error, _ = strictjson.Encode(err.Error()) // a string always encodes
	return request
}

func (j *Job) complete(result any) error {
	data, err := strictjson.Encode(result)
	if err != nil {
		data = omittedResult
	}
	request := status.RunRequest{Op: runop.End, State: status.RunCompleted, Result: data}
	if err != nil || len(data) > runop.MaxResultBytes || !status.WellFormed(slices.Concat([]byte(`{"a":[`), data, []byte(`]}`))) {
		j.logger().Warn("the result of a job is left out", "error", cmp.Or(err, errors.New("it is too large, or nests too deep")))
		request.Result = omittedResult
	}
	j.leave(request)
	if decision := j.claim.Decision(); decision != nil {
		return j.obey(decision)
	}
	return j.decodeResult(data)
}

// leave sends the last request. The run is zero if that has failed.
func (j *Job) leave(request status.RunRequest) status.Run {
	run, err := j.claim.Leave(j.reports.finish, request)
	if err != nil && (j.parent == nil || !apiclient.Temporary(err)) { // a job waits for its steps' reports
		j.logger().Warn("the server has not stored the outcome of a job", "error", err)
	}
	return run
}

// obey returns the call's error for a jobclaim.Claim.Decision.
func (j *Job) obey(decision error) error {
	if decision == jobclaim.ErrCompleted {
		return j.decodeResult(j.claim.Run().Result)
	}
	return decision
}

func (j *Job) decodeResult(data []byte) error {
	if j.opts.Result == nil || data == nil {
		return nil
	}
	if bytes.Equal(data, omittedResult) {
		return fmt.Errorf("run %q is completed, but its result was not stored: return at most %d bytes of JSON", j.id, runop.MaxResultBytes)
	}
	return runError(j.id, "result", json.Unmarshal(data, j.opts.Result))
}
