package runs

import (
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

func (o *owner) start(ctx context.Context, c call) (any, error) {
	o.deleteMu.RLock()
	defer o.deleteMu.RUnlock()
	e, added, statusErr := o.findOrAdd(c)
	if statusErr != nil {
		return nil, statusErr
	}
	r, release, err := o.hold(ctx, e)
	if err != nil {
		return nil, err
	}
	defer release()
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if rec := r.rec; rec.Rev == 0 {
		err = o.commit(r, rec.settingsEvent(eventStarted), o.permitFor(ctx, c))
	}
	if err == nil && !added {
		err = o.startAgain(ctx, r, c)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case r.deleted: // a concurrent start was denied
		return nil, errUnavailable
	case r.rec.Rev == 0:
		o.remove(r.entry)
	case err == nil && (c.Request.Attempt == 0 || !r.rec.CancelRequested): // a retry that skips the work is no heartbeat
		o.recordHeartbeat(r, time.Now())
	}
	return r.viewFor(c), err
}

func (o *owner) findOrAdd(c call) (e *entry, added bool, statusErr *status.Error) {
	req := c.Request
	o.mu.Lock()
	defer o.mu.Unlock()
	if e := o.lookup(c.Conversation, req.Run); e != nil {
		return e, false, nil
	}
	if statusErr := o.checkExclusive(c.Conversation, req.Exclusive, req); statusErr != nil {
		return nil, false, statusErr
	}
	if statusErr := o.checkOpenRuns(c.Conversation); statusErr != nil {
		return nil, false, statusErr
	}
	if statusErr := o.admit(c.Conversation, runOverhead); statusErr != nil {
		return nil, false, statusErr
	}
	rec := record{Seq: o.lastSeq, Run: status.Run{
		ID: req.Run, Conversation: c.Conversation, Timeout: defaultTimeout.String(), Cancelable: true, Attempt: req.Attempt,
		StartedAt: time.Unix(0, max(time.Now().UnixNano(), o.lastStart+1)).UTC(), // strictly increasing, because it orders lists
	}}.withSettings(req)
	if req.Attempt == status.NextAttempt {
		rec.Attempt = 1
	}
	e = newEntry(rec)
	e.size, e.run = runOverhead, newRun(e, rec)
	o.add(e)
	return e, true, nil
}

// checkOpenRuns returns an error unless the conversation may have another open run. The caller
// must hold mu.
func (o *owner) checkOpenRuns(c status.ConversationID) *status.Error {
	if in := o.conversations[c]; in != nil && in.open >= o.opts.Open {
		return status.ErrRunLimit.Withf("conversation %q has %d open runs, which is the limit (runs.open): end one", c, in.open)
	}
	return nil
}

// checkExclusive returns an error unless the request's run may be open with the label. The
// caller must hold mu.
func (x *index) checkExclusive(c status.ConversationID, label string, req status.RunRequest) *status.Error {
	in := x.conversations[c]
	if in == nil || label == "" {
		return nil
	}
	var newest *entry
	for _, e := range slices.Backward(in.order) {
		if e.id != req.Run && (e.reopeningAs == label || e.exclusive == label && !e.state.Ended()) {
			return status.ErrRunExclusive.Withf("run %q is open with the label %q: wait for its end", e.id, label)
		}
		if newest == nil && e.exclusive == label {
			newest = e
		}
	}
	// If no run is left, the one that the caller names may have expired.
	if req.IfNewest != nil && newest != nil && newest.id != *req.IfNewest && newest.id != req.Run {
		return status.ErrRunNotNewest.Withf("run %q is the newest with the label %q: read it first", newest.id, label)
	}
	return nil
}
