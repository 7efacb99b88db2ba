package catalog

import (
	"slices"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// CheckNewRun returns an error unless the conversation may have another run. Steps do not count. A run
// that exists may always be taken, queued or retried, so either count can exceed its limit.
func (x *Catalog) CheckNewRun(rec *state.Record) *status.Error {
	c := rec.Conversation
	switch in := x.conversations[c]; {
	case in == nil, rec.Parent != "":
	case !rec.Queued && in.held >= x.opts.Open:
		return status.ErrRunLimit.Withf("conversation %q has %d open runs, which is the limit (runs.open): end one", c, in.held)
	case rec.Queued && in.queued >= x.opts.Queued:
		return status.ErrRunLimit.Withf(
			"conversation %q has %d queued runs, which is the limit (runs.queued): wait until workers have taken some",
			c, in.queued)
	case rec.Queued && in.held+in.queued >= x.opts.Open+x.opts.Queued:
		return status.ErrRunLimit.Withf(
			"conversation %q has %d queued and %d other open runs, which is the limit (runs.queued plus runs.open): end one",
			c, in.queued, in.held)
	}
	return nil
}

// CheckExclusive returns an error unless the request's run may be open with the label.
func (x *Catalog) CheckExclusive(c status.ConversationID, label string, req status.RunRequest) *status.Error {
	in := x.conversations[c]
	if in == nil || label == "" {
		return nil
	}
	var newest *Entry
	for _, e := range slices.Backward(in.order) {
		isOpenWithLabel := e.exclusive == label && !e.State.Ended()
		if e.ID != req.Run && (e.ReservedLabel == label || isOpenWithLabel) {
			return status.ErrRunExclusive.Withf("run %q is open with the label %q: wait for its end", e.ID, label)
		}
		if newest == nil && e.exclusive == label {
			newest = e
		}
	}
	// If no run is left, the one that the caller names may have expired.
	if req.IfNewest != nil && newest != nil && newest.ID != *req.IfNewest && newest.ID != req.Run {
		return status.ErrRunNotNewest.Withf("run %q is the newest with the label %q: read it first", newest.ID, label)
	}
	return nil
}
