package runs

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const defaultListLimit = 50

func (o *owner) view(r *run, c call) status.Run {
	o.mu.Lock()
	defer o.mu.Unlock()
	return r.rec.viewFor(c)
}

// summary is like view, but omits the fields that can be large.
func (o *owner) summary(r *run, c call) status.Run {
	v := o.view(r, c)
	v.Questions, v.Error, v.Result, v.Controllers = nil, nil, nil, nil
	return v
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

// await implements the long poll of a get request.
func (o *owner) await(ctx context.Context, r *run, req status.RunRequest) {
	wait, _ := parseWait(req.Wait)
	o.mu.Lock()
	done := r.state.Ended() || req.Rev == nil && r.rec.CancelRequested || req.Rev != nil && r.rec.Rev != *req.Rev
	changed := r.changed
	o.mu.Unlock()
	if wait == 0 || done {
		return
	}
	select {
	case <-changed:
	case <-time.After(wait):
	case <-ctx.Done():
	case <-o.ctx.Done():
	}
}

func (o *owner) get(ctx context.Context, r *run, c call) (status.Run, error) {
	if cursor := c.Request.Cursor; cursor != "" {
		var after, upTo uint64
		if _, err := fmt.Sscanf(cursor, "%d-%d", &after, &upTo); err != nil {
			return status.Run{}, status.ErrBadRequest.Withf("cursor %s is not the more of a reply", status.Quote(cursor))
		}
		var err error
		v := o.summary(r, c)
		v.Parts, v.More, err = o.page(ctx, r, after, upTo, pageBytes)
		return v, err
	}
	o.await(ctx, r, c.Request)
	withText := c.Request.Parts == nil || *c.Request.Parts
	v, upTo, err := o.snapshot(ctx, r, c, withText)
	if err != nil || !withText {
		return v, err
	}
	rest, err := strictjson.Encode(v) // with many questions, text would not fit into the same message
	if err == nil {
		v.Parts, v.More, err = o.page(ctx, r, 0, upTo, pageBytes-len(rest))
	}
	return v, err
}

// snapshot returns the run and its last chunk, as of the same sequence of STATUS.
func (o *owner) snapshot(ctx context.Context, r *run, c call, withText bool) (v status.Run, lastChunk uint64, err error) {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if withText && r.rec.Evicted {
		return v, 0, status.ErrRunNotFound.Withf("run %q was deleted to free storage (runs.storage)", r.id)
	}
	var last uint64
	if withText || c.Request.Wait == "" { // a worker's long poll needs no position
		if last, err = o.position(ctx, r.c); err == nil {
			err = o.drain(r)
		}
	}
	var seq uint64
	if err == nil {
		seq, err = o.save(r)
	}
	if err == nil && withText && r.textSeq == 0 && r.rec.ChunkBytes > 0 { // the run is archived
		var m storedMessage
		m, err = fetch(ctx, o.deps.State, streamRuns, query{Last: runSubject(r.c, r.id, kindText)})
		if r.textSeq = m.Seq; err == nil && m.Seq == 0 { // evicted concurrently
			err = runNotFoundError(r.id)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	v = r.rec.viewFor(c)
	// An ended run may be older than STATUS, if that was re-created.
	v.Progress, v.UpToSeq, v.Epoch = r.progress, max(min(seq, o.lastSeq), last), o.epoch
	return v, r.textSeq, err
}

// position returns a sequence after which the conversation has no status, and from which a
// subscriber can resume without a gap. The run's own last sequence is not enough: retention may
// have removed that status and all others of the conversation.
func (o *owner) position(ctx context.Context, c status.ConversationID) (uint64, error) {
	last, err := fetch(ctx, o.deps.Reads, streamStatus, query{Last: status.ConversationSubjects(c)})
	if err != nil || last.Seq != 0 {
		return last.Seq, err
	}
	info, err := o.readRetention()
	return info.State.LastSeq, err
}

// listing is the reply to list.
type listing struct {
	Runs []status.Run `json:"runs"`
	Next string       `json:"next,omitempty"`
}

func (o *owner) list(ctx context.Context, c call) (any, error) {
	req := c.Request
	var states []status.RunState
	for name := range strings.FieldsFuncSeq(string(req.State), func(r rune) bool { return r == ',' || r == ' ' }) {
		s := status.RunState(name)
		if !s.Ended() && s != status.RunRunning && s != status.RunWaiting {
			return nil, status.ErrBadRequest.Withf("state is %s: use running, waiting, completed, failed, cancelled or timed_out", status.Quote(name))
		}
		states = append(states, s)
	}
	before := int64(math.MaxInt64)
	if req.Cursor != "" {
		var err error
		if before, err = strconv.ParseInt(req.Cursor, 10, 64); err != nil {
			return nil, status.ErrBadRequest.Withf("cursor %s is not the next of a reply", status.Quote(req.Cursor))
		}
	}
	if req.Limit == 0 {
		req.Limit = defaultListLimit
	}
	reply := listing{Runs: []status.Run{}}
	found := o.newest(c.Conversation, before, states, req.Limit+1)
	if len(found) > req.Limit {
		found = found[:req.Limit]
		reply.Next = strconv.FormatInt(found[req.Limit-1].started, 10)
	}
	for _, e := range found {
		r, err := o.load(ctx, e)
		if hasCode(err, status.ErrRunNotFound.ErrCode) { // it has just expired
			continue
		}
		if err != nil {
			return nil, err
		}
		if v := o.summary(r, c); states == nil || slices.Contains(states, v.State) {
			reply.Runs = append(reply.Runs, v)
		}
	}
	return reply, nil
}

// newest returns up to n runs that started before a time and are in one of the states, if any
// are given.
func (o *owner) newest(c status.ConversationID, before int64, states []status.RunState, n int) (found []*entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	in := o.conversations[c]
	if in == nil {
		return nil
	}
	for _, e := range slices.Backward(in.before(before)) {
		if len(found) == n {
			break
		}
		if e.state != "" && !e.evicted && (states == nil || slices.Contains(states, e.state)) {
			found = append(found, e)
		}
	}
	return found
}
