package runexec

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/statuswire/statuswire/internal/cli/subprocess"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

const (
	// unreportedInterval is the time between two looks at a run that this attempt cannot write to.
	unreportedInterval = 2 * time.Second
	// maxSparePrefixBytes leaves room in a run's id for a random ending.
	maxSparePrefixBytes = 200
)

// reporter is the worker of the run. Once the command has started, it never waits for the reporter.
type reporter struct {
	client    apiclient.Client
	job       Job
	output    *buffer
	questions *questions
	program   string // the default title
	isNew     bool   // the id is random
	spareID   string // for the command if its run has ended

	started     chan startReply
	startFailed chan error          // gets the start's first temporary failure
	stop        func()              // closes cancelled
	admitted    chan struct{}       // closed when the command starts
	process     *subprocess.Process // set with exit; nil if the command is skipped

	cancelled  chan struct{} // closed when the command must stop
	exited     chan struct{} // closed when exit and exitedAt are set
	exit       subprocess.Exit
	exitedAt   time.Time
	progressed chan struct{} // signalled when the server has handled a request for the output
	sendNow    chan struct{} // ends the pause between two updates
	outages    rate.Sometimes
	fate       jobclaim.Fate
	sentBytes  apiclient.SentBytes

	mu      sync.Mutex // guards state and changed
	state   state
	changed chan struct{} // closed and replaced when state changes
}

func newReporter(client apiclient.Client, job Job) *reporter {
	r := &reporter{
		client: client, job: job, output: newBuffer(bufferBytes), questions: newQuestions(), outages: rate.Sometimes{Interval: 10 * time.Minute},
		program: defaultTitle(job.Args, job.Secrets), isNew: job.Start.Run == "",
		started: make(chan startReply, 1), startFailed: make(chan error, 1), admitted: make(chan struct{}),
		cancelled: make(chan struct{}), exited: make(chan struct{}), changed: make(chan struct{}),
		progressed: make(chan struct{}, 1), sendNow: make(chan struct{}, 1),
	}
	r.job.Start = HideSecrets(job.Start, job.Secrets)
	r.job.Start.Run = cmp.Or(job.Start.Run, RandomID())
	r.spareID = shorten.Text(r.job.Start.Run, maxSparePrefixBytes) + "-" + RandomID()
	r.stop = sync.OnceFunc(func() { close(r.cancelled) })
	r.client.Transport = deletionWatch{client.Transport, sync.OnceFunc(r.noteDeletion)}
	return r
}

func (r *reporter) commandExited(exit subprocess.Exit, process *subprocess.Process) {
	r.exit = exit
	r.exitedAt = time.Now()
	r.process = process
	close(r.exited)
}

func (r *reporter) hasExited() bool { return isClosed(r.exited) }

func (r *reporter) mustStop() bool { return isClosed(r.cancelled) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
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

	run, err := r.begin(sending)
	if err != nil {
		return err
	}
	pause.Wake(r.progressed)
	r.setState(func(s *state) {
		s.attempt = run.Attempt
		s.err = nil
	})
	background.Go(func() {
		r.worker(run.Attempt).SendHeartbeats(ctx, ctx.Done(), r.job.Timeout, func(status.Run, error) {}) // watch reports failures
	})
	background.Go(func() { r.questions.withdrawAbandoned(ctx, r.client) })
	background.Go(func() {
		err := r.watch(sending, run)
		if !r.hasExited() { // afterwards, end finds the same problem
			abandon(err)
		}
	})

	err = r.sendOutput(sending, run.Attempt)
	r.setState(func(s *state) { s.outputEnded = true })
	isDismissed := errors.Is(err, status.ErrRunEnded) || errors.Is(err, status.ErrWrongAttempt) || errors.Is(err, status.ErrRunDeleted)
	if err != nil && ctx.Err() == nil && !isDismissed {
		r.job.Warn(fmt.Errorf("the run's output is incomplete: %w", err))
	}
	select {
	case <-r.exited:
		timeout := r.job.FlushTimeout
		if sending.Err() != nil { // a server that is short of storage still accepts the end
			timeout = min(timeout, time.Second)
		}
		return r.end(ctx, timeout, run.Attempt, err != nil)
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
	request := r.job.Start
	request.Timeout = r.job.Timeout.String()
	request.Attempt = status.NextAttempt
	request.Worker = rand.Text()
	request.Replace = true
	onOutage := func(err error) {
		select {
		case r.startFailed <- err:
		default:
		}
		r.warnOfOutage(err)
	}
	hasTitle := false
	err = apiclient.Retries{OnFailure: onOutage}.Do(ctx, func(ctx context.Context) (err error) {
		lastTry := r.hasExited()
		if !hasTitle {
			request.Title, err = r.title(ctx)
		}
		if hasTitle = err == nil; hasTitle {
			run, err = r.client.Try(ctx, request)
		}
		switch {
		case errors.Is(err, status.ErrUnknownConversation) && !lastTry && !r.job.Claim:
			r.setState(func(s *state) { s.err = err })
			return apiclient.Transient(errors.New(err.Error())) // its code would make it permanent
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

func (r *reporter) worker(attempt status.Attempt) apiclient.Worker {
	return apiclient.Worker{Client: r.client, Run: r.job.Start.Run, Attempt: attempt}
}

// watch stops the command on a cancel. It returns the reason why this attempt can no longer write.
func (r *reporter) watch(ctx context.Context, run status.Run) error {
	return awaitRun(ctx, r.client.OnFailure(r.warnOfOutage), run, func(run status.Run) bool {
		r.questions.observe(run)
		if isCancelled(run) {
			r.stop()
		}
		return false
	})
}

// watchUnreported stops the command if its run is cancelled or deleted although this attempt was rejected, has
// ended or was replaced. It returns when the command has exited, or nothing can cancel the run any more.
func (r *reporter) watchUnreported(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		<-r.exited
		cancel()
	}()
	for range pause.Ticks(ctx.Done(), unreportedInterval) { // a long poll does not wait on an ended run
		run, err := r.client.Try(ctx, apiclient.GetState(r.job.Start.Run))
		if isCancelled(run) {
			r.stop()
			return
		}
		failedPermanently := err != nil && !apiclient.Temporary(err) && !apiclient.RunIsUnknown(err)
		if run.State == status.RunCompleted || failedPermanently {
			return
		}
	}
}
