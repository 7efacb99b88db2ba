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
		return struct{}{}, o.deleteAll(ctx, c.Conversation)
	case c.Losses != nil:
		o.recordLosses(runKey{c.Conversation, c.Request.Run}, c.Losses...)
		return struct{}{}, nil
	case c.Role == roleFeed:
		return o.summaries(ctx, c)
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
		v := o.view(r, c)
		if statusErr := checkAttempt(v, c.Request.Attempt); statusErr != nil {
			return nil, statusErr
		}
		return v, nil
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
	if e != nil && c.Role == RoleUser && c.Key != nil {
		e.key = c.Key.Name
	}
	if e != nil && e.Kind == eventAsked {
		o.mu.Lock()
		statusErr := o.admit(r.c, len(e.Text)+len(e.Metadata))
		o.mu.Unlock()
		if statusErr != nil {
			return nil, statusErr
		}
	}
	if e != nil && e.State == status.RunCompleted {
		if err := o.failIfIncomplete(r); err != nil {
			return nil, err
		}
	}
	if e != nil {
		err = o.commit(r, *e, o.permitFor(ctx, c))
	}
	return o.view(r, c), err
}

// find returns the run that a request names. A request of the current attempt's worker, other
// than a get, counts as a heartbeat.
func (o *owner) find(ctx context.Context, c call) (*run, error) {
	o.mu.Lock()
	e := o.lookup(c.Conversation, c.Request.Run)
	if e == nil || e.state == "" {
		o.mu.Unlock()
		return nil, runNotFoundError(c.Request.Run)
	}
	if e.run != nil && c.Role == RoleService && !c.has(runop.Reads) && checkAttempt(e.run.rec.Run, c.Request.Attempt) == nil {
		o.recordHeartbeat(e.run, time.Now())
	}
	o.mu.Unlock()
	return o.load(ctx, e)
}
