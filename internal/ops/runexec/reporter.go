package runexec

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/statuswire/statuswire/internal/ops/apiclient"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/subprocess"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// reporter is the worker of the run. The command never waits for it.
type reporter struct {
	client *apiclient.Client
	job    Job
	output *buffer

	cancelled  chan struct{} // closed when the command must stop
	exited     chan struct{} // closed when exit and exitedAt are set
	exit       subprocess.Exit
	exitedAt   time.Time
	progressed chan struct{} // signalled when the server has handled a request for the output
	sendNow    chan struct{} // ends the pause between two updates
	outages    rate.Sometimes

	mu      sync.Mutex // guards state and changed
	state   state
	changed chan struct{} // closed and replaced when state changes
}

func newReporter(client *apiclient.Client, job Job) *reporter {
	return &reporter{
		client: client, job: job, output: newBuffer(bufferBytes), outages: rate.Sometimes{Interval: 10 * time.Minute},
		cancelled: make(chan struct{}), exited: make(chan struct{}), changed: make(chan struct{}),
		progressed: make(chan struct{}, 1), sendNow: make(chan struct{}, 1),
	}
}

func (r *reporter) commandExited(exit subprocess.Exit) {
	if exit.Err != nil { // it may quote the command
		exit.Err = errors.New(r.job.Secrets.Text(exit.Err.Error()))
	}
	r.exit, r.exitedAt = exit, time.Now()
	close(r.exited)
}

func (r *reporter) hasExited() bool {
	select {
	case <-r.exited:
		return true
	default:
		return false
	}
}

func (r *reporter) warnOfOutage(err error) {
	r.outages.Do(func() { r.job.Warn(fmt.Errorf("cannot report the run, retrying: %w", err)) })
}

// report returns when the run has ended, or with the reason why it cannot be reported.
func (r *reporter) report(ctx context.Context) error {
	var background sync.WaitGroup
	defer background.Wait()
	ctx, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	sending, giveUp := context.WithCancel(ctx)
	defer giveUp()
	background.Go(func() {
		r.awaitFlushTimeout(ctx)
		giveUp()
	})

	run, err := r.start(sending)
	if err != nil {
		return err
	}
	pause.Wake(r.progressed)
	r.setState(func(s *state) { s.attempt, s.err = run.Attempt, nil })
	background.Go(func() { r.sendHeartbeats(ctx, run.Attempt) })
	background.Go(func() {
		if err := r.watch(sending, run); !r.hasExited() { // afterwards, end finds the same problem
			abandon(err)
		}
	})

	err = r.sendOutput(sending, run.Attempt)
	r.setState(func(s *state) { s.outputEnded = true })
	if err != nil && ctx.Err() == nil && !errors.Is(err, status.ErrRunEnded) && !errors.Is(err, status.ErrWrongAttempt) {
		r.job.Warn(fmt.Errorf("the run's output is incomplete: %w", err))
	}
	select {
	case <-r.exited:
		timeout := r.job.FlushTimeout
		if sending.Err() != nil { // a server that is short of storage still accepts the end
			timeout = min(timeout, time.Second)
		}
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		return r.end(ending, run.Attempt, err != nil)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// awaitFlushTimeout returns when the command has exited and the server has stopped making progress.
func (r *reporter) awaitFlushTimeout(ctx context.Context) {
	select {
	case <-r.exited:
	case <-ctx.Done():
	}
	for {
		select {
		case <-r.progressed:
		case <-time.After(r.job.FlushTimeout):
			return
		case <-ctx.Done():
			return
		}
	}
}

// start begins the next attempt. It keeps trying while the command runs, also if the conversation
// does not exist yet. After that it does not wait for a server that has never replied.
func (r *reporter) start(ctx context.Context) (run status.Run, err error) {
	request := status.RunRequest{
		Op: runop.Start, Run: r.job.ID, Title: r.job.Title, Timeout: r.job.Timeout.String(), Controllers: r.job.Controllers,
		Attempt: status.NextAttempt, Worker: rand.Text(), Replace: true,
	}
	err = apiclient.Retry(ctx, r.warnOfOutage, func() error {
		lastTry := r.hasExited()
		run, err = r.client.Change(ctx, request)
		switch {
		case errors.Is(err, status.ErrUnknownConversation) && !lastTry:
			r.setState(func(s *state) { s.err = err })
			return errors.New(err.Error()) // without its code, it counts as temporary
		case lastTry && apiclient.Unreachable(err):
			return apiclient.Permanent(err)
		}
		return err
	})
	if err == nil && run.State.Ended() {
		err = fmt.Errorf("run %q is already %s: use another --id", run.ID, run.State)
	}
	return run, err
}

func (r *reporter) heartbeat(ctx context.Context, attempt status.Attempt) (status.Run, error) {
	return r.client.Change(ctx, status.RunRequest{Op: runop.Heartbeat, Run: r.job.ID, Attempt: attempt})
}

func (r *reporter) sendHeartbeats(ctx context.Context, attempt status.Attempt) {
	interval := r.job.Timeout / 3
	for range pause.Ticks(ctx.Done(), interval) {
		beat, cancel := context.WithTimeout(ctx, max(interval, time.Second))
		_ = apiclient.Retry(beat, nil, func() error { // watch reports failures
			_, err := r.heartbeat(beat, attempt)
			return err
		})
		cancel()
	}
}

// watch stops the command on a cancel. It returns the reason why this attempt can no longer write.
func (r *reporter) watch(ctx context.Context, run status.Run) error {
	stop := sync.OnceFunc(func() { close(r.cancelled) })
	return awaitRun(ctx, r.client, run, r.warnOfOutage, func(run status.Run) bool {
		if run.CancelRequested || run.State == status.RunCancelled {
			stop()
		}
		return false
	})
}

func (r *reporter) end(ctx context.Context, attempt status.Attempt, outputIncomplete bool) error {
	request := status.RunRequest{Op: runop.End, Run: r.job.ID, Attempt: attempt}
	request.Result, _ = json.Marshal(struct { // always encodes
		ExitCode         int  `json:"exit_code"`
		OutputIncomplete bool `json:"output_incomplete,omitempty"`
	}{r.exit.Code, outputIncomplete})
	return apiclient.Retry(ctx, nil, func() error {
		if request.State == "" { // a retry must repeat the same end
			run, err := r.heartbeat(ctx, attempt)
			if err != nil {
				return err
			}
			request.State, request.Error = endState(r.exit, run)
		}
		_, err := r.client.Change(ctx, request)
		return err
	})
}

// endState also counts a cancel that `ask` noticed, and made the command exit, before watch did.
func endState(exit subprocess.Exit, run status.Run) (status.RunState, json.RawMessage) {
	unfinished := exit.Code != 0
	for _, q := range run.Questions {
		unfinished = unfinished || q.State == status.QuestionClosed
	}
	switch {
	case exit.Stopped, run.CancelRequested && unfinished:
		return status.RunCancelled, nil
	case exit.Code == 0:
		return status.RunCompleted, nil
	}
	reason, _ := json.Marshal(cmp.Or(exit.Err, fmt.Errorf("exit code %d", exit.Code)).Error()) // strings always encode
	return status.RunFailed, reason
}
