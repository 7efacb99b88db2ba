package runs

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

func (o *owner) view(r *run, c call) status.Run {
	o.mu.Lock()
	defer o.mu.Unlock()
	return r.viewFor(c)
}

// summary is like view, but omits the fields that can be large.
func (o *owner) summary(r *run, c call) status.Run {
	v := o.view(r, c)
	v.Questions, v.Error, v.Result, v.Controllers = nil, nil, nil, nil
	return v
}

// viewFor returns the run as the caller may see it. The caller must hold mu.
func (r *run) viewFor(c call) status.Run {
	v := r.rec.Run
	v.Progress, v.Attempt = nil, r.rec.attempt()
	switch c.Role {
	case RoleUser:
		can := r.rec.controlledBy(c.User)
		v.Controllers, v.CanControl = nil, &can
	case RoleOperator:
		v.LastHeartbeat = r.lastHeartbeat.UTC()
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
		o.mu.Lock()
		view := textView{r.generation, r.rec.Replace, upTo}
		o.mu.Unlock()
		var err error
		v := o.summary(r, c)
		v.Parts, v.More, err = o.page(ctx, r, view, after, pageBytes)
		return v, err
	}
	o.await(ctx, r, c.Request)
	withText := c.Request.Parts == nil || *c.Request.Parts
	v, view, err := o.snapshot(ctx, r, c, withText)
	if err != nil || !withText {
		return v, err
	}
	rest, err := strictjson.Encode(v) // with many questions, text would not fit into the same message
	if err == nil {
		v.Parts, v.More, err = o.page(ctx, r, view, 0, pageBytes-len(rest))
	}
	return v, err
}

// snapshot returns the run and its text, as of the same sequence of STATUS.
func (o *owner) snapshot(ctx context.Context, r *run, c call, withText bool) (v status.Run, view textView, err error) {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if withText && r.rec.Evicted {
		return v, view, status.ErrRunNotFound.Withf("run %q was deleted to free storage (runs.storage)", r.id)
	}
	if withText && r.unloaded {
		if err := o.failIfInterrupted(r); err != nil {
			return v, view, err
		}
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
	if err == nil && withText && r.textSeq == 0 && r.chunkBytes > 0 { // it is archived, or ended before this term
		var m storedMessage
		m, err = fetch(ctx, o.deps.State, streamRuns, query{Last: r.textSubject(r.generation)})
		if r.textSeq = m.Seq; err == nil && m.Seq == 0 {
			err = o.whyMissing(r)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	v = r.viewFor(c)
	// An ended run may be older than STATUS, if that was re-created.
	v.Progress, v.UpToSeq, v.Epoch = r.progress, max(min(seq, o.lastSeq), last), o.epoch
	return v, textView{r.generation, r.rec.Replace, r.textSeq}, err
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
