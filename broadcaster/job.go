package broadcaster

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/status"
)

// Work is the work of a job or a step. Each attempt calls it from the beginning.
//
// ctx ends when a user cancels, or the run is deleted. Return an error then, such as ctx.Err(): nil means
// that the work has finished. ErrRunCancelled ends the run as cancelled also without a cancel, for example
// after a denied approval. The users of the conversation see the result. Of an error, they see only what
// JobOptions.OnError returns.
type Work func(ctx context.Context, job *Job) (result any, err error)

// JobOptions configures a job or a step. A zero field keeps what QueueRun has set, or else the default.
type JobOptions struct {
	// These are as in RunOptions. Timeout is also how long a retry waits after its worker has died.
	Title         string
	Timeout       time.Duration
	QueueTimeout  time.Duration
	NotCancelable bool
	Controllers   []status.UserID
	Metadata      json.RawMessage
	Category      status.Category
	Exclusive     string
	Parent        string
	IfExists      bool

	// KeepText adds this attempt's text to that of earlier ones, instead of replacing it. Set it for
	// work that continues from a checkpoint of its own.
	KeepText bool
	// Result, unless nil, is a pointer that gets the work's result as by json.Unmarshal, also if an
	// earlier attempt has completed the work. Only a result of up to 32 KiB is stored for that.
	Result any
	// OnError returns the text that users see for an error or a panic of the work. Without it, or if it
	// returns "", they see only that the job failed. Services and operators get the whole error. The
	// default for a step is that of its job.
	OnError func(err error) string
	// Queue describes the queue that has delivered the job. Steps use their job's.
	Queue Queue
	// Outcome, unless nil, is a pointer that gets the reason why Publisher.Job has returned nil. After
	// a failure or a postponement, it gets the zero value.
	Outcome *Outcome
}

// Outcome tells apart the cases in which Publisher.Job returns nil. Start what depends on the job only
// after JobCompleted or JobSkipped.
type Outcome string

// The outcomes of a job call.
const (
	JobCompleted Outcome = "completed" // by this call
	JobSkipped   Outcome = "skipped"   // because another call has completed it
	JobCancelled Outcome = "cancelled" // or deleted
	JobWaiting   Outcome = "waiting"   // for an answer
)

// Queue adapts a job queue to Publisher.Job. The directory examples/river has one for River. For
// JetStream, use Publisher.ConsumeJobs.
type Queue struct {
	// Retry says what the queue does if the job returns err. If it is nil, an error fails the run,
	// and a retry starts it again.
	Retry func(err error) Retry
	// Postpone returns the error that makes the queue deliver the job again after wait, without using
	// up a retry. If it is nil, a second delivery waits inside Publisher.Job.
	Postpone func(wait time.Duration) error
	// EnqueuedAt is when the job was first enqueued, by this machine's clock. The job is skipped if its
	// conversation or its run was deleted since, even if the id is in use again. Default: the time of the call.
	EnqueuedAt time.Time
}

// Retry is what a queue does after an error.
type Retry struct {
	// Follows means that the queue will retry the job.
	Follows bool
	// Postponed means that the error is no failure, but asks for a later delivery. Users do not see it.
	Postponed bool
	// After is the time until that delivery, or zero if it is unknown.
	After time.Duration
}

// Job reports on the work of Publisher.Job or Job.Step. It is safe for concurrent use, until the work
// returns.
type Job struct {
	jobCall
	claim *jobclaim.Claim
	ctx   context.Context // of the work

	reports    jobReports
	stepNames  sync.Map // of the steps that this attempt is doing, or has done
	stepOwners sync.Map // by a step's id, the id of the job or step that does it; only the outermost Job has these

	mu         sync.Mutex     // guards the fields below
	halted     error          // errWaiting or ErrRunCancelled, once a call has returned it to the work
	unfinished error          // why the last Commit did not call its function, or why Stream was stopped
	asked      map[string]int // how often each question without an ID was asked
}

// Job calls work and reports it as the run id in conversation c. It takes the run that QueueRun has
// created, or creates one. Return its error to your queue. At most one JobOptions may be given.
//
//   - If work returns nil, the run is completed.
//   - If the run was completed, cancelled or deleted before, work is not called, and the error is nil.
//   - If work stops for a cancel, a deletion or Job.AskAndRelease, the error is nil too.
//   - Other errors and panics are passed on. The run is queued again if the queue will retry, or ctx
//     was canceled as at a shutdown. Otherwise it has failed.
//   - While another worker holds the run, this delivery is postponed.
//   - While the server is unreachable, work goes on. Only asking and committing fail.
//
// A nil error therefore does not mean that the work is done: JobOptions.Outcome says that. The id must
// be unique in the conversation, also across queues.
func (p *Publisher) Job(ctx context.Context, c status.ConversationID, id string, work Work, opts ...JobOptions) error {
	o, err := oneJobOptions(opts)
	if err != nil {
		return err
	}
	return jobCall{publisher: p, conversation: c, id: id, opts: o}.deliverJob(ctx, work)
}

// whileWorking returns a context that also ends with that of the work.
func (j *Job) whileWorking(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	unregister := context.AfterFunc(j.ctx, func() { cancel(context.Cause(j.ctx)) })
	return ctx, func() {
		unregister()
		cancel(nil)
	}
}

func oneJobOptions(opts []JobOptions) (o JobOptions, err error) {
	if len(opts) > 1 {
		return o, status.ErrBadRequest.Withf("the call has %d JobOptions: combine them into one", len(opts))
	}
	if len(opts) == 1 {
		o = opts[0]
	}
	if _, err := status.ParseCategory(string(o.Category)); err != nil && o.Category != "" {
		return o, status.ErrBadSubject.Withf("%v", err)
	}
	return o, nil
}

func (o JobOptions) startRequest(id string) status.RunRequest {
	request := RunOptions{
		Title:         o.Title,
		Timeout:       o.Timeout,
		QueueTimeout:  o.QueueTimeout,
		NotCancelable: o.NotCancelable,
		Controllers:   o.Controllers,
		Metadata:      o.Metadata,
		Exclusive:     o.Exclusive,
		Parent:        o.Parent,
		IfExists:      o.IfExists,
		Resume:        o.KeepText,
	}.startRequest()
	request.Run = id
	return request
}

// ID returns the id of the run.
func (j *Job) ID() string { return j.id }

// Attempt returns the number of this attempt, or 0 while the server has not replied.
func (j *Job) Attempt() status.Attempt { return j.claim.Run().Attempt }

// Retries returns how many attempts have failed before this one.
func (j *Job) Retries() int { return j.claim.Run().Retries }

// Get returns the run with its whole text, questions and answers.
func (j *Job) Get(ctx context.Context) (status.Run, error) {
	j.flushBriefly(ctx)
	run, err := j.publisher.getRun(ctx, j.conversation, j.began, j.id)
	return run, j.claim.NoteDeletion(err)
}
