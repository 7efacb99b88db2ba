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

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/internal/worker/textbuffer"
	"github.com/statuswire/statuswire/status"
)

// ErrRunCancelled is the cause of a Run's or a Job's context after a user has requested cancellation.
// After a deletion of the run or its conversation, the cause matches both it and status.ErrRunDeleted.
var ErrRunCancelled = jobclaim.ErrCancelled

// ErrRunDone is the error of StartRun for a run that is completed or cancelled, so that a job can skip
// its work. It needs an Attempt, a step, or a run that was queued. The error also matches status.ErrRunEnded,
// or status.ErrRunDeleted for a run that was deleted.
var ErrRunDone = errors.New("the run needs no more work")

// errDetached is the cause of a Run's context after Detach.
var errDetached = errors.New("the worker has detached from the run")

const defaultCategory = "engine"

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
	// job that relies on earlier answers or Controllers.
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
	// the parent reaches its steps.
	Parent string
	// QueueTimeout is how long the run may be queued, after QueueRun or Detach, at most 30 days.
	// The default is 24 hours for a run from QueueRun, and otherwise Timeout.
	QueueTimeout time.Duration
	// OnError returns the text that users see for the cause of Run.End. Without it, or if it returns "",
	// they see only that an error occurred. Services and operators get the whole error. The default for
	// Run.StartStep is that of its run.
	OnError func(err error) string

	// FlushInterval is how long Run.BufferedPart merges text. Default 40 ms, and up to about 120 ms while
	// the server is busy.
	FlushInterval time.Duration
	// BufferBytes is how much text Run.BufferedPart holds, over all parts, before Write blocks.
	// Default 1 MiB.
	BufferBytes int
}

// Run is a run in progress. It sends heartbeats until End or Detach is called, or the context of StartRun
// ends. It is safe for concurrent use.
type Run struct {
	publisher    *Publisher
	conversation status.ConversationID
	id           string
	began        time.Time // when StartRun was called for it or for its job
	category     status.Category
	attempt      status.Attempt // 0 if RunOptions has none
	token        string         // with which this worker has claimed attempt
	onError      func(error) string
	canReplace   bool
	resumed      bool
	isStep       bool
	startCtx     context.Context // as given to StartRun
	lifetimeCtx  context.Context // not canceled by a cancel request, so that the worker can finish
	endLifetime  context.CancelCauseFunc
	stop         context.CancelCauseFunc // also gives up the text that is not stored
	ctx          context.Context
	cancel       context.CancelCauseFunc
	schedule     textbuffer.Schedule
	buffer       *textbuffer.Buffer
	progress     *progress
	log          *backgroundPart
	sent         apiclient.SentBytes

	outer            *Run // the run whose Context startCtx is derived from, or nil
	job              *Run // the parent, if this process is known to hold it
	ignoresJobCancel bool

	nestingMu   sync.Mutex // guards the fields below
	committing  int        // calls of PointOfNoReturn that are under way
	hasFollowed bool       // followOuter has reacted to the outer run

	stopHeartbeats context.CancelFunc // lets those under way finish
	heartbeatsDone chan struct{}

	cancelRequested, passedNoReturn atomic.Bool
	fate                            jobclaim.Fate
	isDeleted                       atomic.Bool
	hasLeft                         atomic.Bool              // by End or Detach
	withdrawals                     sync.Map                 // by question id, a channel that is closed when the withdrawal is over
	abandoned                       atomic.Pointer[Question] // the last question, if Ask has stopped waiting for it

	mu    sync.Mutex // guards parts
	parts map[string]*partWriter
}

// StartRun starts the run id in conversation c, or continues it if it is open already. The error
// is status.ErrRunEnded if a run with that id has ended and opts.Attempt does not restart it.
// Call End when the work is done. Publisher.Job does both, and handles retries too.
//
// When ctx ends, so do the run's Context and its heartbeats. The Context of another run is an
// exception: see Run.StartStep.
func (p *Publisher) StartRun(ctx context.Context, c status.ConversationID, id string, opts RunOptions) (*Run, error) {
	job := runOf(ctx)
	for job != nil && (job.conversation != c || job.id != opts.Parent) {
		job = job.outer
	}
	return p.startRun(ctx, c, id, opts, job)
}

func (p *Publisher) startRun(ctx context.Context, c status.ConversationID, id string, opts RunOptions, job *Run) (*Run, error) {
	if err := checkConversation(c); err != nil {
		return nil, err
	}
	run := &Run{
		publisher:    p,
		conversation: c,
		id:           id,
		began:        time.Now(),
		category:     cmp.Or(opts.Category, defaultCategory),
		onError:      opts.OnError,
		startCtx:     ctx,
		outer:        runOf(ctx),
		job:          job,
		parts:        map[string]*partWriter{},
	}
	if job != nil {
		run.began = job.began
	}
	if _, err := status.ParseCategory(string(run.category)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	if opts.FlushInterval < 0 || opts.BufferBytes < 0 {
		return nil, status.ErrBadRequest.Withf("FlushInterval is %v and BufferBytes is %d: neither may be negative", opts.FlushInterval, opts.BufferBytes)
	}
	if err := run.start(ctx, opts); err != nil {
		return nil, err
	}
	return run, nil
}

// start sends the start request, and begins the heartbeats and the watch.
func (r *Run) start(ctx context.Context, opts RunOptions) error {
	request := opts.startRequest()
	request.Run = r.id
	if r.outer != nil && ctx.Err() == nil { // an interrupted start could leave a step that nobody ends
		var cancel context.CancelFunc
		ctx, cancel = r.outer.uninterrupted(ctx)
		defer cancel()
	}
	state, err := r.publisher.runRequest(ctx, r.conversation, r.began, r.sent.In(request, r.attempt))
	if errors.Is(err, status.ErrRunDeleted) {
		state, err = r.startDeleted(request, err)
	}
	if err != nil {
		return err
	}
	if err := r.checkStarted(ctx, state, opts.Attempt); err != nil {
		return err
	}
	if opts.Attempt != 0 {
		r.attempt = state.Attempt
		r.token = request.Worker
	}
	r.canReplace = state.Replace
	r.isStep = state.Parent != ""
	r.ignoresJobCancel = r.isStep && !state.Cancelable
	r.passedNoReturn.Store(state.NoReturnAttempt != 0) // an earlier attempt may have committed
	r.resumed = opts.Resume && state.Resumed != nil && *state.Resumed
	timeout, err := time.ParseDuration(state.Timeout)
	if err != nil {
		return fmt.Errorf("run %q: %w", r.id, err)
	}
	r.createContexts(opts)
	r.applyState(state, nil)
	r.startHeartbeats(timeout)
	if r.outer != nil {
		r.after(r.startCtx, r.followOuter)
		r.followOuter()
	}
	go r.watch(state.Rev)
	return nil
}

// checkStarted returns an error if the reply to a start leaves the worker nothing to do.
func (r *Run) checkStarted(ctx context.Context, state status.Run, requested status.Attempt) error {
	isDone := state.State == status.RunCompleted || state.State == status.RunCancelled || state.CancelRequested
	isJob := requested != 0 || state.Parent != "" || state.QueueTimeout != ""
	switch {
	case isDone && isJob:
		return r.doneError(ctx, state)
	case !state.State.Ended():
		return nil
	case requested == 0: // not wrapped, because released callers may assert its type
		return status.ErrRunEnded.Withf("run %q has ended: use a new id", r.id)
	}
	return status.ErrRunEnded.Withf("attempt %d of run %q has ended: start a higher one", state.Attempt, r.id)
}

// createContexts also creates the senders that use them.
func (r *Run) createContexts(opts RunOptions) {
	r.lifetimeCtx, r.endLifetime = r.newLifetime()
	// Text that the run has accepted is still sent after its lifetime ends, as at a shutdown.
	sendCtx, stopSending := context.WithCancelCause(context.WithoutCancel(r.startCtx))
	r.stop = func(cause error) {
		r.endLifetime(cause)
		stopSending(cause)
	}
	r.ctx, r.cancel = context.WithCancelCause(context.WithValue(r.lifetimeCtx, runKey{}, r))
	r.schedule = r.publisher.newSchedule(opts.FlushInterval)
	r.buffer = r.newBuffer(sendCtx, opts)
	r.progress = newProgress(sendCtx, r)
	r.log = newBackgroundPart(sendCtx, r, jobclaim.LogPart, r.category, r.schedule)
}

func (o RunOptions) startRequest() status.RunRequest {
	request := status.RunRequest{
		Op:           runop.Start,
		Title:        o.Title,
		Controllers:  o.Controllers,
		Metadata:     o.Metadata,
		Timeout:      durationOrNone(o.Timeout),
		Attempt:      o.Attempt,
		Resume:       o.Resume,
		IfExists:     o.IfExists,
		Exclusive:    o.Exclusive,
		IfNewest:     o.IfNewest,
		Replace:      o.Replace,
		Parent:       o.Parent,
		QueueTimeout: durationOrNone(o.QueueTimeout),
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
	state, err = r.publisher.getRun(ctx, r.conversation, r.began, r.id)
	if state.CancelRequested { // the caller may stop for it before watch has heard of it
		r.cancelRequested.Store(true)
	}
	return state, r.noteDeletion(err)
}

func durationOrNone(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// Context returns a context that is canceled when a user cancels the run, the run ends, a later
// attempt starts, buffered text is lost, or the context of StartRun ends. In the first three cases,
// context.Cause matches ErrRunCancelled, status.ErrRunEnded and status.ErrWrongAttempt. A deletion counts
// as a cancel, unless this worker has passed PointOfNoReturn.
func (r *Run) Context() context.Context {
	if r.outer != nil {
		return nestedContext{r.ctx, r}
	}
	return r.ctx
}

func (r *Run) worker() apiclient.Worker {
	return apiclient.Worker{Client: r.publisher.client(r.conversation, r.began), Run: r.id, Attempt: r.attempt}
}

// call sends a request of this attempt, and retries it as Publish does.
func (r *Run) call(ctx context.Context, request status.RunRequest) (status.Run, error) {
	request.Run = r.id
	request.Attempt = r.attempt
	state, err := r.publisher.runRequest(ctx, r.conversation, r.began, request)
	return state, r.noteDeletion(err)
}

// state returns the run without its text.
func (r *Run) state(ctx context.Context) (status.Run, error) {
	state, err := r.publisher.runRequest(ctx, r.conversation, r.began, apiclient.GetState(r.id))
	return state, r.noteDeletion(err)
}

// Publish sends a status that belongs to the run.
func (r *Run) Publish(ctx context.Context, m status.Message) (Ack, error) {
	if err := r.Flush(ctx); err != nil {
		return Ack{}, err
	}
	return r.publish(ctx, apiclient.Status{Message: m})
}

func (r *Run) publish(ctx context.Context, s apiclient.Status) (Ack, error) {
	s.Run = r.id
	s.Attempt = r.attempt
	out, err := apiclient.Prepare(r.conversation, s)
	if err != nil {
		return Ack{}, err
	}
	out.Began = r.began
	var ack Ack
	if !r.outlivesDeletion() {
		ack, err = r.publisher.send(ctx, out)
		if err == nil {
			r.sent.Add(s)
		}
		err = r.noteDeletion(err)
	}
	if r.outlivesDeletion() {
		return ack, nil
	}
	if errors.Is(err, status.ErrWrongAttempt) || errors.Is(err, status.ErrRunNotFound) {
		r.stop(err)
	}
	return ack, err
}
