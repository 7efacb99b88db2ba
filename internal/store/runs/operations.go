package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	defaultTimeout         = 5 * time.Minute
	defaultQuestionTimeout = 24 * time.Hour
	// maxQuestionBytes keeps a record, with all its answers, within one NATS message.
	maxQuestionBytes = 512 << 10
)

func notFound(id string) *status.Error { return status.ErrRunNotFound.Withf("run %q is not found", id) }
func hasEnded(id string) *status.Error { return status.ErrRunEnded.Withf("run %q has ended", id) }

func (o *owner) execute(ctx context.Context, c call) (any, error) {
	switch {
	case c.Role == roleAdmin:
		return struct{}{}, o.deleteAll(c.Conversation)
	case c.Request.Op == "list":
		return o.list(ctx, c)
	case c.Request.Op == "start":
		return o.start(ctx, c)
	}
	r, err := o.find(ctx, c)
	switch {
	case err != nil:
		return nil, err
	case c.Request.Op == "heartbeat":
		return o.view(r, c), nil
	case c.Request.Op == "get":
		v, err := o.get(ctx, r, c)
		if err == nil {
			err = o.redact(ctx, r, c, &v)
		}
		return v, err
	}
	r.turn.Lock()
	defer r.turn.Unlock()
	if o.ctx.Err() != nil { // the record in memory may be outdated
		return nil, errUnavailable
	}
	if err := o.failIfInterrupted(r); err != nil {
		return nil, err
	}
	e, err := decide(r.rec, c, o.opts.Questions)
	if e != nil && e.Kind == eventAsked {
		o.mu.Lock()
		bad := o.admit(r.c, len(e.Text)+len(e.Metadata))
		o.mu.Unlock()
		if bad != nil {
			return nil, bad
		}
	}
	if e != nil {
		err = o.commit(r, *e, o.permitFor(ctx, c))
	}
	return o.view(r, c), err
}

// find returns the run that a request names. A service's request, other than a get, counts as a
// heartbeat.
func (o *owner) find(ctx context.Context, c call) (*run, error) {
	o.mu.Lock()
	e := o.lookup(c.Conversation, c.Request.Run)
	if e == nil || e.state == "" {
		o.mu.Unlock()
		return nil, notFound(c.Request.Run)
	}
	if e.run != nil && c.Role == RoleService && c.Request.Op != "get" {
		o.hear(e.run, time.Now())
	}
	o.mu.Unlock()
	return o.load(ctx, e)
}

func (r record) controlledBy(u status.UserID) bool {
	return r.Controllers == nil || slices.Contains(r.Controllers, u)
}

// decide returns the event that a request causes. Both results are nil for a repetition.
func decide(rec record, c call, maxQuestions int) (*event, error) {
	req := c.Request
	q, asked := rec.Questions[req.Question]
	if c.Role == RoleUser && !rec.controlledBy(c.User) {
		return nil, status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(c.Conversation)))
	}
	switch {
	case rec.repeats(c):
		return nil, nil
	case req.Op == "answer" && !asked:
		return nil, status.ErrQuestionNotFound.Withf("run %q has no question %q", rec.ID, req.Question)
	case req.Op == "answer" && q.State != status.QuestionOpen:
		return nil, status.ErrQuestionClosed.Withf("question %q is %s", req.Question, q.State)
	case req.Op == "answer":
		if choice, ok := strictjson.Text(req.Value); req.Value == nil || len(q.Options) > 0 && (!ok || !slices.Contains(q.Options, choice)) {
			return nil, status.ErrBadAnswer.Withf("value is missing, or not one of the question's options")
		}
		return &event{Kind: eventAnswered, Question: req.Question, User: c.User, Value: req.Value}, nil
	case rec.State.Ended():
		return nil, hasEnded(rec.ID)
	case req.Op == "end":
		return &event{Kind: eventEnded, State: req.State, Error: req.Error, Result: req.Result}, nil
	case req.Op == "cancel" && !rec.Cancelable:
		return nil, status.ErrRunNotCancelable.Withf("run %q cannot be cancelled", rec.ID)
	case req.Op == "cancel" && rec.CancelRequested:
		return nil, nil
	case req.Op == "cancel":
		return &event{Kind: eventCancel, User: c.User}, nil
	case asked:
		return nil, status.ErrQuestionExists.Withf("run %q has another question %q: use a new id", rec.ID, req.Question)
	}
	stored, err := strictjson.Encode(rec.Questions)
	if err != nil {
		return nil, err
	}
	if n := len(rec.Questions); n >= maxQuestions || len(stored)+n*maxAnswerBytes > maxQuestionBytes {
		return nil, status.ErrRunLimit.Withf("run %q has %d questions and no room for another (runs.questions)", rec.ID, n)
	}
	expires := time.Now().UTC().Add(durationOr(req.Timeout, defaultQuestionTimeout))
	return &event{Kind: eventAsked, Question: req.Question, Text: req.Text, Options: req.Options, Metadata: req.Metadata, ExpiresAt: expires}, nil
}

// repeats reports whether the request has taken effect already. The same id is not enough: an
// answer counts only for the question that the user saw.
func (r record) repeats(c call) bool {
	req := c.Request
	q, asked := r.Questions[req.Question]
	switch req.Op {
	case "ask":
		return asked && q.Text == req.Text && slices.Equal(q.Options, req.Options) && sameJSON(q.Metadata, req.Metadata)
	case "answer":
		return q.Answer != nil && q.Answer.User == c.User && sameJSON(q.Answer.Value, req.Value)
	case "cancel":
		return r.CancelRequested && r.CancelledBy == c.User
	}
	return req.State == r.State && sameJSON(req.Error, r.Error) && sameJSON(req.Result, r.Result)
}

// sameJSON ignores the order of fields and how strings are escaped, which may differ in a retry.
func sameJSON(a, b json.RawMessage) bool {
	decode := func(data []byte) (v any) {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		_ = d.Decode(&v) // it is valid, or absent
		return v
	}
	return reflect.DeepEqual(decode(a), decode(b))
}

func (o *owner) start(ctx context.Context, c call) (any, error) {
	o.deleting.RLock()
	defer o.deleting.RUnlock()
	e, bad := o.findOrAdd(c)
	if bad != nil {
		return nil, bad
	}
	r, err := o.load(ctx, e)
	if err != nil {
		return nil, err
	}
	r.turn.Lock()
	defer r.turn.Unlock()
	if rec := r.rec; rec.Rev == 0 {
		err = o.commit(r, event{Kind: eventStarted, Title: rec.Title, Cancelable: &rec.Cancelable}, o.permitFor(ctx, c))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case r.gone: // a concurrent start was denied
		return nil, errUnavailable
	case r.rec.Rev == 0:
		o.remove(r.entry)
	}
	o.hear(r, time.Now())
	return r.rec.viewFor(c), err
}

func (o *owner) findOrAdd(c call) (*entry, *status.Error) {
	req := c.Request
	o.mu.Lock()
	defer o.mu.Unlock()
	if e := o.lookup(c.Conversation, req.Run); e != nil {
		return e, nil
	}
	if in := o.conversations[c.Conversation]; in != nil && in.open >= o.opts.Open {
		return nil, status.ErrRunLimit.Withf("conversation %q has %d open runs, which is the limit (runs.open): end one", c.Conversation, in.open)
	}
	if bad := o.admit(c.Conversation, runOverhead); bad != nil {
		return nil, bad
	}
	rec := record{Seq: o.lastSeq, Run: status.Run{
		ID: req.Run, Conversation: c.Conversation, Title: req.Title, Timeout: durationOr(req.Timeout, defaultTimeout).String(),
		Cancelable: req.Cancelable == nil || *req.Cancelable, Controllers: req.Controllers, Metadata: req.Metadata,
		StartedAt: time.Unix(0, max(time.Now().UnixNano(), o.lastStart+1)).UTC(), // the order of a list
	}}
	e := newEntry(rec)
	e.size, e.run = runOverhead, newRun(e, rec)
	o.add(e)
	return e, nil
}
