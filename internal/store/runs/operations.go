package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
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
		return o.list(c)
	case c.Request.Op == "start":
		return o.start(c)
	}
	o.mu.Lock()
	r := o.runs[c.Conversation][c.Request.Run]
	if r == nil || r.rec.Rev == 0 {
		o.mu.Unlock()
		return nil, notFound(c.Request.Run)
	}
	if c.Role == RoleService && c.Request.Op != "get" {
		r.heard = time.Now()
	}
	o.mu.Unlock()
	switch c.Request.Op {
	case "heartbeat":
		return o.view(r, c), nil
	case "get":
		return o.get(ctx, r, c)
	}
	r.turn.Lock()
	defer r.turn.Unlock()
	e, err := decide(r.rec, c, o.opts.Questions)
	if e != nil {
		err = o.commit(r, *e)
	}
	if err != nil {
		return nil, err
	}
	switch {
	case e != nil && e.Kind == eventCancel:
		o.deps.Audit(audit.Event{Kind: audit.KindRunCancelled, User: c.User, Conversation: r.c, Reason: "requested cancellation of run " + r.id})
	case e != nil && e.Kind == eventAnswered:
		o.deps.Audit(audit.Event{Kind: audit.KindRunAnswered, User: c.User, Conversation: r.c, Reason: "answered question " + e.Question + " of run " + r.id})
	}
	return o.view(r, c), nil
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
	case req.Op == "answer" && !asked:
		return nil, status.ErrQuestionNotFound.Withf("run %q has no question %q", rec.ID, req.Question)
	case req.Op == "answer" && q.State != status.QuestionOpen:
		return nil, status.ErrQuestionClosed.Withf("question %q is %s", req.Question, q.State)
	case req.Op == "answer":
		if choice, ok := strictjson.Text(req.Value); req.Value == nil || len(q.Options) > 0 && (!ok || !slices.Contains(q.Options, choice)) {
			return nil, status.ErrBadAnswer.Withf("value is missing, or not one of the question's options")
		}
		return &event{Kind: eventAnswered, Question: req.Question, User: c.User, Value: req.Value}, nil
	case req.Op == "end" && req.State == rec.State && bytes.Equal(req.Error, rec.Error) && bytes.Equal(req.Result, rec.Result),
		req.Op == "ask" && asked && q.Text == req.Text && slices.Equal(q.Options, req.Options):
		return nil, nil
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
		return nil, status.ErrRunLimit.Withf("run %q has %d questions and no room for another", rec.ID, n)
	}
	expires := time.Now().UTC().Add(durationOr(req.Timeout, defaultQuestionTimeout))
	return &event{Kind: eventAsked, Question: req.Question, Text: req.Text, Options: req.Options, Metadata: req.Metadata, ExpiresAt: expires}, nil
}

func (o *owner) start(c call) (any, error) {
	o.deleting.RLock()
	defer o.deleting.RUnlock()
	r, bad := o.findOrAdd(c)
	if bad != nil {
		return nil, bad
	}
	r.turn.Lock()
	defer r.turn.Unlock()
	if rec := r.rec; rec.Rev == 0 {
		if err := o.commit(r, event{Kind: eventStarted, Title: rec.Title, Cancelable: &rec.Cancelable}); err != nil {
			return nil, err
		}
	}
	return o.view(r, c), nil
}

func (o *owner) findOrAdd(c call) (*run, *status.Error) {
	req := c.Request
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.runs[c.Conversation][req.Run]; r != nil {
		return r, nil
	}
	open := 0
	for _, r := range o.runs[c.Conversation] {
		if !r.rec.State.Ended() {
			open++
		}
	}
	switch {
	case open >= o.opts.Open:
		return nil, status.ErrRunLimit.Withf("conversation %q has %d open runs, which is the limit: end one", c.Conversation, open)
	case o.bytes > o.opts.StorageBytes:
		return nil, errStorageFull
	}
	now := time.Now().UTC()
	if !now.After(o.started) { // the time is the order of a list
		now = o.started.Add(1)
	}
	r := o.add(record{Run: status.Run{
		ID: req.Run, Conversation: c.Conversation, Title: req.Title, Timeout: durationOr(req.Timeout, defaultTimeout).String(),
		Cancelable: req.Cancelable == nil || *req.Cancelable, Controllers: req.Controllers, Metadata: req.Metadata, StartedAt: now,
	}})
	r.seq, r.savedSeq = o.lastSeq, o.lastSeq
	o.resize(r, runOverhead)
	return r, nil
}

// commit stores an event and publishes it. turn is held.
func (o *owner) commit(r *run, e event) error {
	if e.Kind == eventEnded {
		o.mu.Lock()
		r.closing = true
		o.mu.Unlock()
		if err := o.drain(r); err != nil {
			return err
		}
	}
	if err := o.save(r); err != nil {
		return err
	}
	e.At, e.Rev = time.Now().UTC(), r.rec.Rev+1
	next := r.rec.apply(e)
	if next.State != r.rec.State {
		e.State = next.State
	}
	next.Pending = &e
	if err := o.writeRecord(r, &next); err != nil {
		return err
	}
	if err := o.announce(r, next); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resize(r, int64(len(e.Text)+len(e.Metadata)+len(e.Value)+len(e.Error)+len(e.Result)))
	if e.Kind == eventEnded {
		for _, f := range r.held {
			if seq := r.ids.seq(f.id); seq != 0 {
				o.finish(f, duplicateAck(seq))
			} else {
				o.finish(f, hasEnded(r.id).Response())
			}
		}
		r.held = nil
		o.retire(r)
	}
	return nil
}

func (o *owner) writeRecord(r *run, rec *record) (err error) {
	o.mu.Lock()
	rec.Seq, rec.TextBytes, rec.Progress = r.savedSeq, r.textBytes, r.progress
	o.mu.Unlock()
	r.stateSeq, err = o.write(runSubject(r.c, r.id, kindState), r.stateSeq, rec)
	return err
}

// announce publishes the record's pending event, then stores the record without it.
func (o *owner) announce(r *run, rec record) error {
	if e := rec.Pending; e != nil {
		data, err := strictjson.Encode(struct {
			Category  string    `json:"category"`
			Text      string    `json:"text"`
			Run       string    `json:"run"`
			Timestamp time.Time `json:"timestamp"`
			Metadata  *event    `json:"metadata"`
		}{"workflow", e.sentence(), r.id, e.At, e})
		if err != nil {
			o.fail(err)
			return err
		}
		f := &flight{}
		o.mu.Lock()
		o.send(r, f, &nats.Msg{Subject: status.IngestSubject(r.c, "workflow"), Data: data, Header: nats.Header{
			status.HeaderRun:   {status.RunHeaderEvent},
			status.HeaderMsgID: {fmt.Sprintf("%s%s:%d", r.c, r.scope, e.Rev)},
		}})
		o.mu.Unlock()
		if err := o.drain(r); err != nil {
			return err
		}
		if bad := parseAck(f.response).Error; bad != nil {
			o.fail(bad)
			return errUnavailable
		}
	}
	rec.Pending = nil
	if err := o.save(r); err != nil {
		return err
	}
	if err := o.writeRecord(r, &rec); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if rec.State != r.rec.State {
		r.heard = time.Now()
	}
	close(r.changed)
	r.rec, r.changed = rec, make(chan struct{})
	return nil
}

func (o *owner) view(r *run, c call) status.Run {
	o.mu.Lock()
	defer o.mu.Unlock()
	return r.rec.viewFor(c)
}

func (r record) viewFor(c call) status.Run {
	v := r.Run
	v.Progress = nil
	if c.Role == RoleUser {
		can := r.controlledBy(c.User)
		v.Controllers, v.CanControl = nil, &can
	}
	return v
}

// await is the long poll of a get.
func (o *owner) await(ctx context.Context, r *run, req status.RunRequest) {
	wait, _ := parseWait(req.Wait)
	o.mu.Lock()
	rec, changed := r.rec, r.changed
	o.mu.Unlock()
	if wait == 0 || rec.State.Ended() || req.Rev == nil && rec.CancelRequested || req.Rev != nil && rec.Rev != *req.Rev {
		return
	}
	select {
	case <-changed:
	case <-time.After(wait):
	case <-ctx.Done():
	case <-o.ctx.Done():
	}
}

func (o *owner) get(ctx context.Context, r *run, c call) (any, error) {
	if cursor := c.Request.Cursor; cursor != "" {
		var after, upTo uint64
		if _, err := fmt.Sscanf(cursor, "%d-%d", &after, &upTo); err != nil {
			return nil, status.ErrBadRequest.Withf("cursor %s is not the more of a reply", status.Quote(cursor))
		}
		parts, more, err := o.page(ctx, r, after, upTo)
		return struct {
			Parts map[string]string `json:"parts"`
			More  string            `json:"more,omitempty"`
		}{parts, more}, err
	}
	o.await(ctx, r, c.Request)
	withText := c.Request.Parts == nil || *c.Request.Parts
	v, upTo, err := o.snapshot(ctx, r, c, withText)
	if err == nil && withText {
		v.Parts, v.More, err = o.page(ctx, r, 0, upTo)
	}
	return v, err
}

// snapshot returns the run and its last chunk, as of the same sequence of STATUS.
func (o *owner) snapshot(ctx context.Context, r *run, c call, withText bool) (v status.Run, lastChunk uint64, err error) {
	r.turn.Lock()
	defer r.turn.Unlock()
	// An idle run's own last status may be gone, and resuming from it would report a gap.
	var last stored
	if withText {
		if last, err = fetch(ctx, o.deps.Reads, streamStatus, query{Last: status.ConversationSubjects(r.c)}); err == nil {
			err = o.drain(r)
		}
	}
	if err == nil {
		err = o.save(r)
	}
	if err == nil && withText && r.textSeq == 0 && r.rec.TextBytes > 0 { // ended before this term
		var m stored
		m, err = fetch(ctx, o.deps.State, streamRuns, query{Last: runSubject(r.c, r.id, kindText)})
		r.textSeq = m.Seq
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	v = r.rec.viewFor(c)
	v.Progress, v.UpToSeq, v.Epoch = json.RawMessage(r.progress), max(r.savedSeq, r.rec.Seq, last.Seq), o.epoch
	return v, r.textSeq, err
}

func (o *owner) list(c call) (any, error) {
	req := c.Request
	var states []status.RunState
	for name := range strings.FieldsFuncSeq(string(req.State), func(r rune) bool { return r == ',' }) {
		s := status.RunState(name)
		if !s.Ended() && s != status.RunRunning && s != status.RunWaiting {
			return nil, status.ErrBadRequest.Withf("state is %s: use running, waiting, completed, failed, cancelled or timed_out", status.Quote(name))
		}
		states = append(states, s)
	}
	before, err := strconv.ParseInt(req.Cursor, 10, 64)
	if req.Cursor != "" && err != nil {
		return nil, status.ErrBadRequest.Withf("cursor %s is not the next of a reply", status.Quote(req.Cursor))
	}
	reply := struct {
		Runs []status.Run `json:"runs"`
		Next string       `json:"next,omitempty"`
	}{Runs: []status.Run{}}
	var found []*run
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range o.runs[c.Conversation] {
		if r.rec.Rev > 0 && (states == nil || slices.Contains(states, r.rec.State)) && (req.Cursor == "" || r.rec.StartedAt.UnixNano() < before) {
			found = append(found, r)
		}
	}
	slices.SortFunc(found, func(a, b *run) int { return b.rec.StartedAt.Compare(a.rec.StartedAt) })
	if req.Limit == 0 {
		req.Limit = 50
	}
	if len(found) > req.Limit {
		found = found[:req.Limit]
		reply.Next = strconv.FormatInt(found[req.Limit-1].rec.StartedAt.UnixNano(), 10)
	}
	for _, r := range found {
		v := r.rec.viewFor(c)
		v.Questions, v.Error, v.Result, v.Controllers = nil, nil, nil, nil
		reply.Runs = append(reply.Runs, v)
	}
	return reply, nil
}
