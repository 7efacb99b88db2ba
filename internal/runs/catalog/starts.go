package catalog

import (
	"slices"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// CheckOpenRuns returns an error unless the conversation may have this run open too. Steps do not
// count.
func (x *Catalog) CheckOpenRuns(rec *state.Record) *status.Error {
	c := rec.Conversation
	if in := x.conversations[c]; rec.Parent == "" && in != nil && in.open >= x.opts.Open {
		return status.ErrRunLimit.Withf("conversation %q has %d open runs, which is the limit (runs.open): end one", c, in.open)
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
		if e.ID != req.Run && (e.ReservedLabel == label || e.exclusive == label && !e.State.Ended()) {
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
