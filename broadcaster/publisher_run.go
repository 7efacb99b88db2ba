package broadcaster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// ErrRunCancelled is the cause of a Run's context after a user has requested cancellation.
var ErrRunCancelled = errors.New("a user cancelled the run")

const (
	runPoll = 25 * time.Second
	// deltaBytes fits in a status even if every byte needs a six-byte escape.
	deltaBytes = 10 << 10
)

// RunOptions configures a run. A zero field selects its default.
type RunOptions struct {
	Title string
	// Timeout is how long the server waits for a heartbeat. Default 5 minutes.
	Timeout time.Duration
	// NotCancelable rejects users' cancel requests.
	NotCancelable bool
	// Controllers may cancel and answer. nil means anyone who may see the conversation.
	Controllers []status.UserID
}

// Run is a run in progress. It sends heartbeats until End is called or the context of StartRun
// ends. It is safe for concurrent use.
type Run struct {
	p      *Publisher
	c      status.ConversationID
	id     string
	life   context.Context // outlasts a cancel request, so that the worker can finish
	stop   context.CancelCauseFunc
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu    sync.Mutex // guards parts
	parts map[string]*partWriter
}

// StartRun starts the run id in conversation c, or continues it if it is open already.
func (p *Publisher) StartRun(ctx context.Context, c status.ConversationID, id string, opts RunOptions) (*Run, error) {
	if _, err := status.ParseConversationID(string(c)); err != nil {
		return nil, status.ErrBadSubject.Withf("%v", err)
	}
	r := &Run{p: p, c: c, id: id, parts: map[string]*partWriter{}}
	cancelable := !opts.NotCancelable
	request := status.RunRequest{Op: "start", Title: opts.Title, Cancelable: &cancelable, Controllers: opts.Controllers}
	if opts.Timeout != 0 {
		request.Timeout = opts.Timeout.String()
	}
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
	r.life, r.stop = context.WithCancelCause(ctx)
	r.ctx, r.cancel = context.WithCancelCause(r.life)
	r.observe(state, nil)
	go func() { // ends with life, as the next one does
		for pause.For(r.life.Done(), timeout/4) {
			ctx, cancel := context.WithTimeout(r.life, timeout/4)
			r.observe(r.call(ctx, status.RunRequest{Op: "heartbeat"}, 0))
			cancel()
		}
	}()
	go func() {
		for rev := state.Rev; r.ctx.Err() == nil; {
			next, err := r.poll(r.ctx, rev)
			if r.observe(next, err); err != nil {
				pause.For(r.ctx.Done(), time.Second)
			}
			rev = max(rev, next.Rev)
		}
	}()
	return r, nil
}

func (r *Run) observe(state status.Run, err error) {
	switch {
	case errors.Is(err, status.ErrRunNotFound), errors.Is(err, status.ErrUnknownConversation), !retryable(err) && r.p.nc.IsClosed():
		r.stop(err)
	case state.State.Ended():
		r.stop(status.ErrRunEnded)
	case state.CancelRequested:
		r.cancel(ErrRunCancelled)
	}
}

// Context ends when a user cancels or the run ends. context.Cause says which.
func (r *Run) Context() context.Context { return r.ctx }

func (r *Run) poll(ctx context.Context, rev uint64) (status.Run, error) {
	return r.call(ctx, status.RunRequest{Op: "get", Parts: new(bool), Wait: runPoll.String(), Rev: &rev}, runPoll)
}

// call sends a request, and retries it as Publish does.
func (r *Run) call(ctx context.Context, request status.RunRequest, wait time.Duration) (state status.Run, err error) {
	request.Run = r.id
	body, err := json.Marshal(request)
	if err != nil {
		return state, err
	}
	ctx, cancel := context.WithTimeout(ctx, r.p.opts.Timeout+wait)
	defer cancel()
	for delay := r.p.opts.RetryWait; ; delay = min(2*delay, maxRetryWait) {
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
		if !retryable(err) || !pause.For(ctx.Done(), delay) {
			return state, fmt.Errorf("run %q: %s: %w", r.id, request.Op, err)
		}
	}
}

// Ask asks the users a question and waits for the first answer. With options, the answer is one
// of them. The error is status.ErrQuestionClosed if the question expires.
func (r *Run) Ask(ctx context.Context, text string, options ...string) (status.Answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	id := nuid.Next()
	state, err := r.call(ctx, status.RunRequest{Op: "ask", Question: id, Text: text, Options: options}, 0)
	for err == nil && state.Questions[id].State == status.QuestionOpen {
		next, failed := r.poll(ctx, state.Rev)
		if failed == nil {
			state = next
		} else if ctx.Err() != nil || !retryable(failed) {
			err = failed
		}
	}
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

// Part returns the writer of a part. Write returns once the text is stored, in the category
// engine. It holds back an incomplete rune, and replaces invalid UTF-8 with U+FFFD.
func (r *Run) Part(name string) io.Writer {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.parts[name] == nil {
		r.parts[name] = &partWriter{run: r, name: name}
	}
	return r.parts[name]
}

type partWriter struct {
	run  *Run
	name string
	mu   sync.Mutex // guards rest, and orders writes
	rest []byte     // the beginning of a rune
}

func (w *partWriter) Write(p []byte) (int, error) {
	if !status.ValidRunID(w.name) {
		return 0, status.ErrBadRequest.Withf("part %s: use 1 to 128 characters from A-Z a-z 0-9 _ -", status.Quote(w.name))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	data := append(w.rest, p...)
	for {
		n := 0
		for n < deltaBytes && utf8.FullRune(data[n:]) {
			_, size := utf8.DecodeRune(data[n:])
			n += size
		}
		if n == 0 {
			w.rest = append([]byte(nil), data...)
			return len(p), nil
		}
		if err := w.send(w.run.life, data[:n]); err != nil {
			w.rest = nil
			return max(0, len(p)-len(data)), err
		}
		data = data[n:]
	}
}

func (w *partWriter) send(ctx context.Context, text []byte) error {
	m := status.Message{Category: "engine", Text: strings.ToValidUTF8(string(text), string(utf8.RuneError))}
	_, err := w.run.publish(ctx, m, fmt.Sprintf(`{"run":%q,"append":%q,`, w.run.id, w.name))
	return err
}

// End ends the run: as completed with result, if cause is nil; as cancelled, if cause comes
// from a user's cancel request; and otherwise as failed. result may be nil. Heartbeats stop even
// if End fails. Do not pass Context as ctx, because it may be cancelled.
func (r *Run) End(ctx context.Context, result any, cause error) (err error) {
	defer r.stop(status.ErrRunEnded)
	request := status.RunRequest{Op: "end", State: status.RunCompleted}
	switch {
	case cause == nil:
		request.Result, err = json.Marshal(result)
	case errors.Is(cause, ErrRunCancelled), errors.Is(cause, context.Canceled) && errors.Is(context.Cause(r.ctx), ErrRunCancelled):
		request.State = status.RunCancelled
	default:
		request.State = status.RunFailed
		request.Error, err = json.Marshal(fmt.Sprintf("%.600s", cause))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range r.parts {
		w.mu.Lock()
		if err == nil && len(w.rest) > 0 {
			err, w.rest = w.send(ctx, w.rest), nil
		}
		w.mu.Unlock()
	}
	if err == nil {
		_, err = r.call(ctx, request, 0)
	}
	return err
}
