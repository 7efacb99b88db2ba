package state

import (
	"reflect"
	"slices"

	"github.com/statuswire/statuswire/status"
)

// reloadRevGap is added to the rev by a change that a viewer cannot apply from its event. Viewers of
// every release reload a run whose rev jumps.
const reloadRevGap = 2

// withSettings returns the record with the settings that a start request gives.
func (r Record) withSettings(req status.RunRequest) Record {
	if req.Title != "" {
		r.Title = req.Title
	}
	if req.Timeout != "" {
		r.Timeout = durationOr(req.Timeout, defaultTimeout).String()
	}
	if req.QueueTimeout != "" {
		r.QueueTimeout = durationOr(req.QueueTimeout, defaultQueueTimeout).String()
	}
	if req.Cancelable != nil {
		r.Cancelable = *req.Cancelable
	}
	if req.Controllers != nil {
		r.Controllers = req.Controllers
	}
	if req.Metadata != nil {
		r.Metadata = req.Metadata
	}
	if req.Exclusive != "" {
		r.Exclusive = req.Exclusive
	}
	if r.Resumed = nil; req.Resume {
		r.Resumed = new(r.Rev != 0)
	}
	r.Replace, r.Worker = r.Replace || req.Replace, req.Worker
	return r
}

// join returns the record after another start of its current attempt. Whoever enqueues a job may
// start its run, before or after the worker does. The start that claims the attempt applies its
// settings. Any other can only restrict the controllers, because ignoring them would let the wrong
// user approve.
func (r Record) join(req status.RunRequest, facts Facts) Record {
	next, controllers := r, r.ControllersIn(facts.Family)
	widens := slices.ContainsFunc(req.Controllers, func(u status.UserID) bool { return !Controls(controllers, u) })
	switch {
	case r.isClaim(req):
		next = r.withSettings(req)
		next.Attempt = req.Attempt
	case req.Controllers == nil, widens:
	case r.Controllers == nil, r.Worker == "" && len(req.Controllers) < len(r.Controllers):
		next.Controllers = req.Controllers
	}
	if next.hasSettingsOf(r) {
		return next
	}
	return next.updated(facts)
}

func (r Record) isClaim(req status.RunRequest) bool {
	return req.Worker != "" || req.Attempt != 0 && r.Attempt == 0
}

func (r Record) hasSettingsOf(other Record) bool {
	return r.Title == other.Title && r.Timeout == other.Timeout && r.QueueTimeout == other.QueueTimeout && r.Cancelable == other.Cancelable &&
		r.Exclusive == other.Exclusive && r.Replace == other.Replace &&
		reflect.DeepEqual(r.Controllers, other.Controllers) && sameJSON(r.Metadata, other.Metadata)
}

// settingsEvent returns an event with the settings that subscribers are told.
func (r Record) settingsEvent(kind string, revGap uint64) Event {
	return Event{Kind: kind, Rev: r.Rev + revGap, Title: r.Title, Cancelable: new(r.isCancelable()), Exclusive: r.Exclusive, Replace: r.Replace}
}

// updated returns the record with the event that reports a change of its settings or its holder.
func (r Record) updated(facts Facts) Record {
	return r.After(r.settingsEvent(EventUpdated, reloadRevGap), facts.Now)
}
