package runs

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

const defaultTimeout = 5 * time.Minute

func runNotFoundError(id string) *status.Error {
	return status.ErrRunNotFound.Withf("run %q is not found", id)
}
func runEndedError(id string) *status.Error { return status.ErrRunEnded.Withf("run %q has ended", id) }

func (o *owner) execute(ctx context.Context, c call) (any, error) {
	switch {
	case c.Role == roleAdmin:
		return struct{}{}, o.deleteAll(c.Conversation)
	case c.Request.Op == runop.List:
		return o.list(ctx, c)
	case c.Request.Op == runop.Start:
		return o.start(ctx, c)
	}
	r, err := o.find(ctx, c)
	switch {
	case err != nil:
		return nil, err
	case c.Request.Op == runop.Heartbeat:
		return o.view(r, c), nil
	case c.Request.Op == runop.Get:
		v, err := o.get(ctx, r, c)
		if err == nil {
			err = o.redact(ctx, r, c, &v)
		}
		return v, err
	}
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if o.ctx.Err() != nil { // the record in memory may be outdated
		return nil, errUnavailable
	}
	if err := o.failIfInterrupted(r); err != nil {
		return nil, err
	}
	e, err := decide(r.rec, c, o.opts.Questions)
	if e != nil && e.Kind == eventAsked {
		o.mu.Lock()
		statusErr := o.admit(r.c, len(e.Text)+len(e.Metadata))
		o.mu.Unlock()
		if statusErr != nil {
			return nil, statusErr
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
		return nil, runNotFoundError(c.Request.Run)
	}
	if e.run != nil && c.Role == RoleService && !c.has(runop.Reads) {
		o.recordActivity(e.run, time.Now())
	}
	o.mu.Unlock()
	return o.load(ctx, e)
}

func (o *owner) start(ctx context.Context, c call) (any, error) {
	o.deleteMu.RLock()
	defer o.deleteMu.RUnlock()
	e, statusErr := o.findOrAdd(c)
	if statusErr != nil {
		return nil, statusErr
	}
	r, err := o.load(ctx, e)
	if err != nil {
		return nil, err
	}
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if rec := r.rec; rec.Rev == 0 {
		err = o.commit(r, event{Kind: eventStarted, Title: rec.Title, Cancelable: &rec.Cancelable}, o.permitFor(ctx, c))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case r.deleted: // a concurrent start was denied
		return nil, errUnavailable
	case r.rec.Rev == 0:
		o.remove(r.entry)
	}
	o.recordActivity(r, time.Now())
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
	if statusErr := o.admit(c.Conversation, runOverhead); statusErr != nil {
		return nil, statusErr
	}
	rec := record{Seq: o.lastSeq, Run: status.Run{
		ID: req.Run, Conversation: c.Conversation, Title: req.Title, Timeout: durationOr(req.Timeout, defaultTimeout).String(),
		Cancelable: req.Cancelable == nil || *req.Cancelable, Controllers: req.Controllers, Metadata: req.Metadata,
		StartedAt: time.Unix(0, max(time.Now().UnixNano(), o.lastStart+1)).UTC(), // strictly increasing, because it orders lists
	}}
	e := newEntry(rec)
	e.size, e.run = runOverhead, newRun(e, rec)
	o.add(e)
	return e, nil
}
