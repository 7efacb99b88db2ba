package broadcaster

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/textbuffer"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// ErrRunCancelled is the cause of a Run's context after a user has requested cancellation.
var ErrRunCancelled = errors.New("a user cancelled the run")

// ErrRunDone is the error of StartRun for a run that is completed or cancelled, so that a job can skip
// its work. It needs an Attempt, a step, or a run that was queued. The error also matches status.ErrRunEnded.
var ErrRunDone = errors.New("the run needs no more work")

// errDetached is the cause of a Run's context after Detach.
var errDetached = errors.New("the worker has detached from the run")

const longPollDuration = 55 * time.Second

// RunOptions configures a run. A zero field selects its default.
type RunOptions struct {
	Title string
	// Timeout is how long the server waits for a heartbeat. Default 5 minutes.
	Timeout time.Duration
	// NotCancelable rejects users' cancel requests.
	NotCancelable bool
	// Controllers are the users who may cancel the run and answer its questions. nil means
	// anyone who may see the conversation.
	Controllers []status.UserID
	// Metadata is a JSON object of at most 1 kB.
	Metadata json.RawMessage
	// Category is the category of the statuses that Part publishes. Default "engine".
	Category status.Category

	// Attempt is the job's attempt, from 1, or status.NextAttempt for a queue that does not count.
	// A higher attempt restarts a run that is open, failed or timed out, and stops its previous
	// worker. Only one worker can start each attempt; others get status.ErrAttemptTaken. Without
	// Attempt, any number of workers can continue the first one.
	Attempt status.Attempt
	// Resume keeps the text, questions and answers of earlier attempts. See Run.Get.
	Resume bool
	// IfExists makes StartRun return status.ErrRunNotFound instead of creating the run. Set it for a
	// job that relies on earlier answers or Controllers. Servers up to 0.4 reject it.
	IfExists bool
	// Exclusive is a label. While another run with it is open in the conversation, the error is
	// status.ErrRunExclusive.
	Exclusive string
	// IfNewest, if set, is the id of the run that must be the newest with that label, or "" for
	// none. Otherwise the error is status.ErrRunNotNewest.
	IfNewest *string
	// Replace allows Run.Replace.
	Replace bool
	// Parent is the id of the run that this one is a step of, in the same conversation. A cancel of
	// the parent reaches its steps. Servers up to 0.4 reject it.
	Parent string
	// QueueTimeout is how long the run may be queued, after QueueRun or Detach, at most 30 days.
	// The default is 24 hours for a run from QueueRun, and otherwise Timeout.
	QueueTimeout time.Duration

	// FlushInterval is how long Run.BufferedPart merges text. Default 40 ms.
	FlushInterval time.Duration
	// BufferBytes is how much text Run.BufferedPart holds, over all parts, before Write blocks.
	// Default 1 MiB.
	BufferBytes int
}

// Run is a run in progress. It sends heartbeats until End or Detach is called, or the context of StartRun
// ends. It is safe for concurrent use.
type Run struct {
	p           *Publisher
	c           status.ConversationID
	id          string
	category    status.Category
	attempt     status.Attempt // 0 if RunOptions has none
	worker      string         // the token that has claimed attempt
	canReplace  bool
	resumed     bool
	startCtx    context.Context // as given to StartRun
	lifetimeCtx context.Context // not canceled by a cancel request, so that the worker can finish
	stop        context.CancelCauseFunc
	ctx         context.Context
	cancel      context.CancelCauseFunc
	buffer      *textbuffer.Buffer

	cancelRequested, passedNoReturn atomic.Bool
	hasLeft                         atomic.Bool              // by End or Detach
	withdrawals                     sync.Map                 // by question id, a channel that is closed when the withdrawal is over
	abandoned                       atomic.Pointer[Question] // the last question, if Ask has stopped waiting for it

	mu    sync.Mutex // guards parts
	parts map[string]*partWriter
}

// StartRun starts the run id in conversation c, or continues it if it is open already. The error
// is status.ErrRunEnded if a run with that id has ended and opts.Attempt does not restart it.
// Call End when the work is done.
func (p *Publisher) StartRun(ctx context.Context, c status.ConversationID, id string, opts RunOptions) (*Run, error) {
	if _, err := status.ParseConversationID(string(c)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	r := &Run{p: p, c: c, id: id, category: cmp.Or(opts.Category, "engine"), parts: map[string]*partWriter{}}
	if _, err := status.ParseCategory(string(r.category)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	if opts.FlushInterval < 0 || opts.BufferBytes < 0 {
		return nil, status.ErrBadRequest.Withf("FlushInterval is %v and BufferBytes is %d: neither may be negative", opts.FlushInterval, opts.BufferBytes)
	}
	request := opts.startRequest()
	state, err := r.call(ctx, request, 0)
	done := state.State == status.RunCompleted || state.State == status.RunCancelled || state.CancelRequested
	switch {
	case err != nil:
		return nil, err
	case done && (opts.Attempt != 0 || state.Parent != "" || state.QueueTimeout != ""):
		return nil, fmt.Errorf("%w: %w", ErrRunDone, status.ErrRunEnded.Withf("run %q is completed or cancelled", id))
	case opts.Attempt == 0 && state.State.Ended(): // not wrapped, because released callers may assert its type
		return nil, status.ErrRunEnded.Withf("run %q has ended: use a new id", id)
	case opts.Attempt == 0:
	case state.State.Ended():
		return nil, status.ErrRunEnded.Withf("attempt %d of run %q has ended: start a higher one", state.Attempt, id)
	default:
		r.attempt, r.worker = state.Attempt, request.Worker
	}
	r.canReplace = state.Replace
	r.passedNoReturn.Store(state.NoReturnAttempt != 0) // an earlier attempt may have committed
	// Release 0.4 does not send Resumed, but a new run has rev 1.
	r.resumed = opts.Resume && *cmp.Or(state.Resumed, new(state.Rev > 1))
	timeout, err := time.ParseDuration(state.Timeout)
	if err != nil {
		return nil, fmt.Errorf("run %q: %w", id, err)
	}
	lifetimeCtx, endLifetime := context.WithCancelCause(ctx)
	// Text that the buffer has accepted is still sent after ctx ends, as at a shutdown.
	sendCtx, stopSending := context.WithCancelCause(context.WithoutCancel(ctx))
	r.startCtx, r.lifetimeCtx, r.buffer = ctx, lifetimeCtx, r.newBuffer(sendCtx, opts)
	r.stop = func(cause error) {
		endLifetime(cause)
		stopSending(cause)
	}
	r.ctx, r.cancel = context.WithCancelCause(r.lifetimeCtx)
	r.applyState(state, nil)
	go r.sendHeartbeats(timeout / 4)
	go r.watch(state.Rev)
	return r, nil
}

func (o RunOptions) startRequest() status.RunRequest {
	request := status.RunRequest{
		Op: "start", Title: o.Title, Controllers: o.Controllers, Metadata: o.Metadata, Timeout: durationOrNone(o.Timeout),
		Attempt: o.Attempt, Resume: o.Resume, IfExists: o.IfExists, Exclusive: o.Exclusive, IfNewest: o.IfNewest, Replace: o.Replace,
		Parent: o.Parent, QueueTimeout: durationOrNone(o.QueueTimeout),
	}
	if o.NotCancelable {
		request.Cancelable = new(false)
	}
	if o.Attempt != 0 {
		request.Worker = rand.Text()
	}
	return request
}

// Attempt returns the number of this worker's attempt.
func (r *Run) Attempt() status.Attempt { return max(r.attempt, 1) }

// Resumed reports whether StartRun had RunOptions.Resume and found the run. If it had to create the
// run, earlier answers and controllers are gone.
func (r *Run) Resumed() bool { return r.resumed }

// Get returns the run with its whole text, questions and answers.
func (r *Run) Get(ctx context.Context) (state status.Run, err error) {
	if err := r.Flush(ctx); err != nil {
		return state, err
	}
	page := func(cursor string) ([]byte, error) {
		return r.p.rawRunRequest(ctx, status.Subject(r.c, status.RunRequests), status.RunRequest{Op: "get", Run: r.id, Cursor: cursor}, 0)
	}
	for retries := 2; ; retries-- {
		reply, err := page("")
		if err != nil {
			return state, err
		}
		if reply, err = runop.JoinPages(reply, page); err == nil {
			err = json.Unmarshal(reply, &state)
		}
		if state.CancelRequested { // the caller may stop for it before watch has heard of it
			r.cancelRequested.Store(true)
		}
		if err == nil || retries == 0 || !retryable(err) {
			return state, err
		}
	}
}

func durationOrNone(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

func (r *Run) sendHeartbeats(interval time.Duration) {
	for range pause.Ticks(r.lifetimeCtx.Done(), interval) {
		ctx, cancel := context.WithTimeout(r.lifetimeCtx, interval)
		r.applyState(r.call(ctx, status.RunRequest{Op: "heartbeat", Attempt: r.attempt}, 0))
		cancel()
	}
}

// watch follows the run's events until its context ends.
func (r *Run) watch(rev uint64) {
	for r.ctx.Err() == nil {
		state, err := r.poll(r.ctx, rev)
		if r.applyState(state, err); err != nil {
			pause.For(r.ctx.Done(), r.p.opts.RetryWait)
			continue
		}
		rev = state.Rev
	}
}

func (r *Run) applyState(state status.Run, err error) {
	if state.CancelRequested {
		r.cancelRequested.Store(true)
	}
	switch {
	case errors.Is(err, status.ErrRunNotFound), errors.Is(err, status.ErrUnknownConversation), errors.Is(err, nats.ErrConnectionClosed),
		errors.Is(err, status.ErrWrongAttempt):
		r.stop(err)
	case state.Attempt > r.Attempt():
		r.stop(status.ErrWrongAttempt.Withf("attempt %d of run %q has replaced attempt %d", state.Attempt, r.id, r.Attempt()))
	case state.State.Ended():
		r.stop(status.ErrRunEnded)
	case state.CancelRequested:
		r.cancel(ErrRunCancelled)
	}
}

// Context returns a context that is canceled when a user cancels the run, the run ends, a later
// attempt starts, buffered text is lost, or the context of StartRun ends. In the first three cases,
// context.Cause matches ErrRunCancelled, status.ErrRunEnded and status.ErrWrongAttempt.
func (r *Run) Context() context.Context { return r.ctx }

// poll waits for an event after rev. It returns nats.ErrTimeout if the connection reconnects,
// because the request is then lost.
func (r *Run) poll(ctx context.Context, rev uint64) (status.Run, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	reconnected := r.p.nc.StatusChanged(nats.CONNECTED)
	defer r.p.nc.RemoveStatusListener(reconnected)
	go func() {
		select {
		case <-reconnected:
			cancel(nats.ErrTimeout)
		case <-ctx.Done():
		}
	}()
	state, err := r.call(ctx, status.RunRequest{Op: "get", Parts: new(bool), Wait: longPollDuration.String(), Rev: &rev}, longPollDuration)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return state, err
}

// call sends a request, and retries it as Publish does.
func (r *Run) call(ctx context.Context, request status.RunRequest, wait time.Duration) (status.Run, error) {
	request.Run = r.id
	return r.p.runRequest(ctx, status.Subject(r.c, status.RunRequests), request, wait)
}

// Publish sends a status that belongs to the run.
func (r *Run) Publish(ctx context.Context, m status.Message) (Ack, error) {
	if err := r.Flush(ctx); err != nil {
		return Ack{}, err
	}
	return r.publish(ctx, m, runFields{})
}

// runFields are the fields that a status of a run has in addition to a status.Message.
type runFields struct {
	Run     string         `json:"run"`
	Attempt status.Attempt `json:"attempt,omitempty"`
	Append  string         `json:"append,omitempty"`
	Replace bool           `json:"replace,omitempty"`
}

func (r *Run) publish(ctx context.Context, m status.Message, fields runFields) (Ack, error) {
	fields.Run, fields.Attempt = r.id, r.attempt
	out, err := prepareForRun(r.c, m, &fields)
	if err != nil {
		return Ack{}, err
	}
	ack, err := r.p.send(ctx, out)
	if errors.Is(err, status.ErrWrongAttempt) || errors.Is(err, status.ErrRunNotFound) {
		r.stop(err)
	}
	return ack, err
}

// finalContext returns the context for a worker's last requests. Callers often pass Context, which
// a user's cancel or the run's own end event must not interrupt here.
func (r *Run) finalContext(ctx context.Context) (context.Context, context.CancelFunc) {
	final, cancel := context.WithCancel(context.WithoutCancel(ctx))
	if ctx.Err() != nil {
		return final, cancel
	}
	unregister := context.AfterFunc(ctx, func() {
		endedByRun := r.startCtx.Err() == nil && errors.Is(context.Cause(ctx), context.Cause(r.ctx))
		if errors.Is(ctx.Err(), context.Canceled) && !endedByRun {
			cancel()
		}
	})
	stopTimer := func() {}
	if deadline, ok := ctx.Deadline(); ok {
		final, stopTimer = context.WithDeadline(final, deadline)
	}
	return final, func() { unregister(); stopTimer(); cancel() }
}
