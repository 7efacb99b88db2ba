package state

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// reloadRevGap is added to the rev by a change that a viewer cannot apply from its event. Viewers
// reload a run whose rev jumps.
const reloadRevGap = 2

// maxMergedMetadataBytes bounds the metadata that several starts of one attempt have added up.
const maxMergedMetadataBytes = 4 << 10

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
		r.ExplicitlyCancelable = *req.Cancelable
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
	r.Resumed = nil
	if req.Resume {
		r.Resumed = new(r.Rev != 0)
	}
	r.Replace = r.Replace || req.Replace || req.Job
	r.Worker = req.Worker
	r.Job = req.Job
	return r
}

// keepingMetadata returns a start of the current attempt with the run's metadata added to its own.
// Such a start leaves the application's keys in place, but the first worker of a queued run replaces them.
func (r Record) keepingMetadata(req status.RunRequest) status.RunRequest {
	if r.Metadata == nil || req.Metadata == nil || r.awaitsFirstWorker() {
		return req
	}
	// Both are valid objects, so none of this fails.
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(r.Metadata, &fields)
	_ = json.Unmarshal(req.Metadata, &fields)
	req.Metadata, _ = strictjson.Encode(fields)
	return req
}

// join returns the record after another start of its current attempt. Whoever enqueues a job may
// start its run, before or after the worker does. The start that claims the attempt applies its
// settings, and any other only its guards.
func (r Record) join(req status.RunRequest, facts Facts) Record {
	var next Record
	if r.isClaim(req) {
		next = r.withSettings(r.keepingMetadata(req))
		next.Attempt = req.Attempt
	} else {
		next = r.withGuards(req, facts.Family)
	}
	if next.hasSettingsOf(r) {
		return next
	}
	return next.updated(facts)
}

// withGuards applies the settings of a late start that protect the work, also between two attempts.
// Ignoring them would let the wrong user approve or cancel, or let a cancel expire too early.
func (r Record) withGuards(req status.RunRequest, f Family) Record {
	controllers := r.ControllersIn(f)
	widens := slices.ContainsFunc(req.Controllers, func(u status.UserID) bool { return !Controls(controllers, u) })
	narrowsUnclaimed := r.Worker == "" && len(req.Controllers) < len(r.Controllers)
	if req.Controllers != nil && !widens && (r.Controllers == nil || narrowsUnclaimed) {
		r.Controllers = req.Controllers
	}
	if !req.Queued {
		return r
	}
	if req.Cancelable != nil && !*req.Cancelable && !r.ExplicitlyCancelable {
		r.Cancelable = false
	}
	if req.QueueTimeout != "" {
		r.QueueTimeout = cmp.Or(r.QueueTimeout, durationOr(req.QueueTimeout, defaultQueueTimeout).String())
	}
	return r
}

// isClaim reports whether a start of the current attempt comes from its worker.
func (r Record) isClaim(req status.RunRequest) bool {
	givesFirstAttempt := req.Attempt != 0 && r.Attempt == 0
	return req.Worker != "" || givesFirstAttempt
}

// hasSettingsOf compares the runs whole, except for what only describes the claim of an attempt.
func (r Record) hasSettingsOf(other Record) bool {
	a := r.Run
	b := other.Run
	a.Attempt = b.Attempt
	a.Resumed = b.Resumed
	a.Metadata = b.Metadata
	followsParentAlike := r.Parent == "" || r.ExplicitlyCancelable == other.ExplicitlyCancelable
	return reflect.DeepEqual(a, b) && sameJSON(r.Metadata, other.Metadata) && followsParentAlike
}

// settingsEvent returns an event with the settings that subscribers are told.
func (r Record) settingsEvent(kind string, revGap uint64, f Family) Event {
	return Event{
		Kind:       kind,
		Rev:        r.Rev + revGap,
		Title:      r.Title,
		Cancelable: new(r.isCancelableIn(f)),
		Exclusive:  r.Exclusive,
		Replace:    r.Replace,
		Job:        r.Job,
		Retries:    r.Retries,
	}
}

// updated returns the record with the event that reports a change of its settings or its holder.
func (r Record) updated(facts Facts) Record {
	return r.After(r.settingsEvent(EventUpdated, reloadRevGap, facts.Family), facts.Now)
}
