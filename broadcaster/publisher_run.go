package broadcaster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// ErrRunCancelled is the cause of a Run's context after a user has requested cancellation.
var ErrRunCancelled = errors.New("a user cancelled the run")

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
}

// Question is a question for Run.AskQuestion. A zero field other than Text selects its default.
type Question struct {
	// ID lets a restarted worker wait for the same question again. Default: a random one.
	ID   string
	Text string
	// Options are the valid answers. Without any, every JSON value but null is valid.
	Options []string
	// Timeout is how long users have to answer. Default 24 hours.
	Timeout time.Duration
	// Metadata is a JSON object.
	Metadata json.RawMessage
}

// Run is a run in progress. It sends heartbeats until End is called or the context of StartRun
// ends. It is safe for concurrent use.
type Run struct {
	p           *Publisher
	c           status.ConversationID
	id          string
	category    status.Category
	lifetimeCtx context.Context // not canceled by a cancel request, so that the worker can finish
	stop        context.CancelCauseFunc
	ctx         context.Context
	cancel      context.CancelCauseFunc

	mu    sync.Mutex // guards parts
	parts map[string]*partWriter
}

// StartRun starts the run id in conversation c, or continues it if it is open already. The error
// is status.ErrRunEnded if a run with that id has ended. Call End when the work is done.
func (p *Publisher) StartRun(ctx context.Context, c status.ConversationID, id string, opts RunOptions) (*Run, error) {
	if _, err := status.ParseConversationID(string(c)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	r := &Run{p: p, c: c, id: id, category: cmp.Or(opts.Category, "engine"), parts: map[string]*partWriter{}}
	if _, err := status.ParseCategory(string(r.category)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	cancelable := !opts.NotCancelable
	request := status.RunRequest{Op: "start", Title: opts.Title, Cancelable: &cancelable, Controllers: opts.Controllers, Metadata: opts.Metadata, Timeout: durationOrNone(opts.Timeout)}
	state, err := r.call(ctx, request, 0)
	if err != nil {
		return nil, err
	}
	if state.State.Ended() {
		return nil, status.ErrRunEnded.Withf("run %q has ended: use a new id", id)
	}
	timeout, err := time.ParseDuration(state.Timeout)
	if err != nil {
		return nil, fmt.Errorf("run %q: %w", id, err)
	}
	r.lifetimeCtx, r.stop = context.WithCancelCause(ctx)
	r.ctx, r.cancel = context.WithCancelCause(r.lifetimeCtx)
	r.applyState(state, nil)
	go r.sendHeartbeats(timeout / 4)
	go r.watch(state.Rev)
	return r, nil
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
		r.applyState(r.call(ctx, status.RunRequest{Op: "heartbeat"}, 0))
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
	switch {
	case errors.Is(err, status.ErrRunNotFound), errors.Is(err, status.ErrUnknownConversation), errors.Is(err, nats.ErrConnectionClosed):
		r.stop(err)
	case state.State.Ended():
		r.stop(status.ErrRunEnded)
	case state.CancelRequested:
		r.cancel(ErrRunCancelled)
	}
}

// Context returns a context that is canceled when a user cancels the run, the run ends, or the
// context of StartRun ends. context.Cause is ErrRunCancelled in the first case and
// status.ErrRunEnded in the second.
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
func (r *Run) call(ctx context.Context, request status.RunRequest, wait time.Duration) (state status.Run, err error) {
	request.Run = r.id
	body, err := strictjson.Encode(request)
	if err != nil {
		return state, status.ErrNotJSON.Withf("run %q: %s: %v", r.id, request.Op, err)
	}
	if len(body) > status.MaxMessageBytes {
		return state, status.ErrTooLarge.Withf("run %q: %s: request has %d bytes, at most %d are allowed", r.id, request.Op, len(body), status.MaxMessageBytes)
	}
	ctx, cancel := context.WithTimeout(ctx, r.p.opts.Timeout+wait)
	defer cancel()
	backoff := r.p.backoff()
	for {
		attempt, cancel := context.WithTimeout(ctx, r.p.opts.AttemptTimeout+wait)
		m, err := r.p.nc.RequestWithContext(attempt, status.Subject(r.c, status.RunRequests), body)
		cancel()
		if err == nil {
			refusal := status.ErrorOf(m.Data)
			if refusal == nil {
				err = json.Unmarshal(m.Data, &state)
				return state, err
			}
			err = refusal
		}
		if !retryable(err) || !backoff.Wait(ctx.Done()) {
			return state, fmt.Errorf("run %q: %s: %w", r.id, request.Op, err)
		}
	}
}

// Ask asks the users a question and waits for the first answer. With options, the answer is one
// of them. The error is status.ErrQuestionClosed if the question expires, and the cause of
// Context if that ends first.
func (r *Run) Ask(ctx context.Context, text string, options ...string) (status.Answer, error) {
	return r.AskQuestion(ctx, Question{Text: text, Options: options})
}

// AskQuestion is like Ask, but accepts all of a question's settings.
func (r *Run) AskQuestion(ctx context.Context, q Question) (status.Answer, error) {
	if r.ctx.Err() != nil {
		return status.Answer{}, context.Cause(r.ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	id := cmp.Or(q.ID, nuid.Next())
	state, err := r.call(ctx, status.RunRequest{Op: "ask", Question: id, Text: q.Text, Options: q.Options, Timeout: durationOrNone(q.Timeout), Metadata: q.Metadata}, 0)
	for err == nil && state.Questions[id].State == status.QuestionOpen {
		next, pollErr := r.poll(ctx, state.Rev)
		if pollErr == nil {
			state = next
		} else if ctx.Err() != nil || !retryable(pollErr) {
			err = pollErr
		}
	}
	r.applyState(state, err)
	switch q := state.Questions[id]; {
	case q.Answer != nil:
		return *q.Answer, nil
	case r.ctx.Err() != nil:
		return status.Answer{}, context.Cause(r.ctx)
	case err != nil:
		return status.Answer{}, err
	default:
		return status.Answer{}, status.ErrQuestionClosed.Withf("the question is %s", q.State)
	}
}

// Publish sends a status that belongs to the run.
func (r *Run) Publish(ctx context.Context, m status.Message) (Ack, error) {
	return r.publish(ctx, m, fmt.Sprintf(`{"run":%q,`, r.id))
}

func (r *Run) publish(ctx context.Context, m status.Message, fields string) (Ack, error) {
	out, err := prepare(r.c, m)
	if err != nil {
		return Ack{}, err
	}
	out.data = append([]byte(fields), out.data[1:]...)
	return r.p.send(ctx, out)
}

// End ends the run: as completed with result, if cause is nil; as cancelled, if cause comes
// from a user's cancel request; and otherwise as failed. result may be nil. If a part has lost
// text, or the result is rejected, the run ends as failed instead of completed, and End returns
// that error.
//
// End works even if ctx has already ended, as Context has after a cancel request;
// PublisherOptions.Timeout then limits it. Heartbeats stop even if End fails.
func (r *Run) End(ctx context.Context, result any, cause error) error {
	defer r.stop(status.ErrRunEnded)
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	flushErr := r.flush(ctx)
	switch {
	case errors.Is(cause, ErrRunCancelled), errors.Is(cause, context.Canceled) && errors.Is(context.Cause(r.ctx), ErrRunCancelled):
		return r.end(ctx, status.RunRequest{State: status.RunCancelled})
	case cause != nil:
		return r.fail(ctx, cause)
	case flushErr != nil:
		return errors.Join(flushErr, r.fail(ctx, flushErr))
	}
	data, err := strictjson.Encode(result)
	if err != nil {
		err = status.ErrNotJSON.Withf("cannot encode the result: %v", err)
	} else {
		err = r.end(ctx, status.RunRequest{State: status.RunCompleted, Result: data})
	}
	if statusErr, ok := errors.AsType[*status.Error](err); ok && (statusErr.Code == http.StatusBadRequest || errors.Is(statusErr, status.ErrTooLarge)) {
		return errors.Join(err, r.fail(ctx, err))
	}
	return err
}

func (r *Run) fail(ctx context.Context, cause error) error {
	text, _ := strictjson.Encode(fmt.Sprintf("%.600s", cause.Error())) // at most 4 kB, even if every character is escaped
	return r.end(ctx, status.RunRequest{State: status.RunFailed, Error: text})
}

func (r *Run) end(ctx context.Context, request status.RunRequest) error {
	request.Op = "end"
	_, err := r.call(ctx, request, 0)
	return err
}
