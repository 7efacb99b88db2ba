// Package jobclaim holds a run for one delivery of a job: it starts the attempt, keeps it alive, and
// takes it up again after a timeout or a restore. It sends through package apiclient. Package
// broadcaster runs the work, and decides how it ended.
package jobclaim

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// The dismissals that are not errors of the server.
var (
	ErrCancelled = errors.New("a user cancelled the run")
	ErrCompleted = errors.New("the run is completed already")
)

var errClosed = errors.New("the job call has returned")

// Deps is what a Claim needs. Only Parent may be nil.
type Deps struct {
	Client apiclient.Client
	Sender *apiclient.Sender
	// Patience is how long the work waits for the server.
	Patience time.Duration
	Outage   *Outage
	// Parent is the claim of the job whose worker does this step.
	Parent *Claim
	// StopWork gets ErrCancelled, or the error of Claim.Dismissal. It may be called repeatedly.
	StopWork func(cause error)
}

// Claim is a worker's hold on a run. It is safe for concurrent use.
type Claim struct {
	deps      Deps
	start     status.RunRequest
	createdAt time.Time
	fate      *Fate // shared by a job and its steps

	ctx          context.Context // ends when nothing more will be sent
	close        context.CancelCauseFunc
	watching     context.Context // of the heartbeats and the long poll
	stopWatching context.CancelFunc
	working      context.Context // ends with the work
	stopWorking  context.CancelFunc

	started   chan struct{} // closed once the run is held
	failed    chan struct{} // signals a temporary failure
	rejoining chan struct{} // held during a rejoin
	run       atomic.Pointer[status.Run]
	rewrites  bool // earlier attempts may have written what this one writes again; set before started

	cancelled atomic.Bool
	deletion  atomic.Pointer[error]     // it takes the place of an earlier cause of ctx
	leftAt    atomic.Pointer[time.Time] // nil until Leave is called
	storedAt  atomic.Int64              // Unix nanoseconds of the last stored status
	parts     sync.Map                  // the category of each part that this worker has written
	sent      apiclient.SentBytes
	steps     sync.Map // the claims of the steps that are still reporting
}

// Start sends the start in the background until the server replies. ctx only provides values. Call
// Leave at the end, unless Err reports that the claim is over.
func Start(ctx context.Context, deps Deps, start status.RunRequest) *Claim {
	start.Job = true
	start.Attempt = status.NextAttempt
	start.Worker = rand.Text()
	c := &Claim{
		deps:      deps,
		start:     start,
		createdAt: time.Now(),
		fate:      new(Fate),
		started:   make(chan struct{}),
		failed:    make(chan struct{}, 1),
		rejoining: make(chan struct{}, 1),
	}
	c.deps.Client = deps.Client.OnFailure(func(error) {
		deps.Outage.note(time.Now())
		pause.Wake(c.failed)
	})
	c.run.Store(&status.Run{})
	c.ctx, c.close = context.WithCancelCause(context.WithoutCancel(ctx))
	c.watching, c.stopWatching = context.WithCancel(c.ctx)
	c.working, c.stopWorking = context.WithCancel(context.WithoutCancel(ctx))
	if deps.Parent != nil {
		c.fate = deps.Parent.fate
		deps.Parent.steps.Store(c, nil)
		context.AfterFunc(c.ctx, func() { deps.Parent.steps.Delete(c) })
	}
	go c.hold()
	return c
}

// Context ends when nothing more will be sent.
func (c *Claim) Context() context.Context { return c.ctx }

// Run returns the reply to the latest start. It is zero until there is one.
func (c *Claim) Run() status.Run { return *c.run.Load() }

// Cancelled reports whether a cancel of the run is known.
func (c *Claim) Cancelled() bool { return c.cancelled.Load() }

// Err returns why the claim is over, unless that is because of Leave.
func (c *Claim) Err() error {
	if err := c.cause(); err != errClosed {
		return err
	}
	return nil
}

func (c *Claim) cause() error {
	if deletion := c.deletion.Load(); deletion != nil {
		return *deletion
	}
	return context.Cause(c.ctx)
}

// Dismissal is like Err, but only for what must stop the work: ErrCancelled, ErrCompleted, ErrDeleted
// or a conflict. After other errors, the work goes on unreported.
func (c *Claim) Dismissal() error {
	err := c.Err()
	if err == errDeletedLate {
		return nil
	}
	refusal, refused := errors.AsType[*status.Error](err)
	isConflict := refused && refusal.Code == http.StatusConflict
	if err == ErrCancelled || err == ErrCompleted || err == ErrDeleted || isConflict {
		return err
	}
	return nil
}

// abort ends the claim, and stops the work if err is a dismissal.
func (c *Claim) abort(err error) {
	err = c.causeOf(err)
	if errors.Is(err, ErrDeleted) && context.Cause(c.ctx) != errClosed {
		c.deletion.Store(&err)
	}
	c.close(err)
	if dismissal := c.Dismissal(); dismissal != nil {
		c.deps.StopWork(dismissal)
	}
}

func (c *Claim) hold() {
	var err error
	if c.deps.Parent != nil {
		err = c.deps.Parent.awaitHeld(c.ctx)
	}
	var run status.Run
	if err == nil {
		run, err = c.sendStart(c.ctx, c.start)
	}
	var timeout time.Duration
	if err == nil {
		timeout, err = time.ParseDuration(run.Timeout)
	}
	if err != nil {
		c.abort(err)
		return
	}
	c.run.Store(&run)
	c.rewrites = run.Attempt > 1 && run.Resumed == nil
	close(c.started)
	go apiclient.KeepAlive(c.watching, c.watching.Done(), timeout, func(ctx context.Context) {
		_ = c.heartbeat(ctx) // send has acted on the outcome
	})
	c.watch(run.Rev)
	if apiclient.RunIsUnknown(c.Err()) {
		c.awaitDeletion()
	}
}

// sendStart returns an error unless the worker holds the run.
func (c *Claim) sendStart(ctx context.Context, start status.RunRequest) (status.Run, error) {
	if c.deps.Parent != nil && start.Timeout == "" {
		start.Timeout = c.deps.Parent.Run().Timeout
	}
	run, err := c.deps.Client.Do(ctx, start)
	if err != nil {
		return run, err
	}
	c.observe(run)
	switch {
	case run.State == status.RunCompleted:
		c.run.Store(&run)
		return run, ErrCompleted
	case run.State.Ended(), run.Queued:
		return run, ErrCancelled
	}
	return run, nil
}

// observe takes each reply.
func (c *Claim) observe(run status.Run) {
	c.deps.Outage.clear()
	if run.NoReturnAttempt != 0 {
		c.fate.Commit()
	}
	if run.CancelRequested && run.State != status.RunCompleted {
		c.cancelled.Store(true)
		c.deps.StopWork(ErrCancelled)
	}
}

// watch learns of a cancel, a timeout or a later attempt without waiting for a heartbeat.
func (c *Claim) watch(rev uint64) {
	for c.watching.Err() == nil {
		run, err := c.AwaitChange(c.watching, rev)
		if err != nil {
			pause.For(c.watching.Done(), c.deps.Client.Retries.MaxWait)
			continue
		}
		rev = run.Rev
	}
}

func (c *Claim) isHeld() bool { return c.Run().Rev != 0 }

// awaitHeld returns nil once requests can be sent.
func (c *Claim) awaitHeld(ctx context.Context) error {
	select {
	case <-c.started:
	case <-c.ctx.Done():
	case <-ctx.Done():
		return apiclient.ErrNoReply
	}
	return c.cause()
}
