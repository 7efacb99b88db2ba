package runs

import (
	"reflect"
	"slices"

	"github.com/statuswire/statuswire/status"
)

// reloadRevGap is added to the rev by a restart or a change of settings. Viewers of every release
// reload a run whose rev jumps.
const reloadRevGap = 2

// withSettings returns the record with the settings that a start request gives.
func (r record) withSettings(req status.RunRequest) record {
	if req.Title != "" {
		r.Title = req.Title
	}
	if req.Timeout != "" {
		r.Timeout = durationOr(req.Timeout, defaultTimeout).String()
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
	r.Replace, r.Worker = r.Replace || req.Replace, req.Worker
	return r
}

// joined returns the record after another start of its current attempt. Whoever enqueues a job may
// start its run, before or after the worker does. The start that claims the attempt applies its
// settings. Any other can only restrict the controllers, because ignoring them would let the wrong
// user approve.
func (r record) joined(req status.RunRequest) record {
	widens := slices.ContainsFunc(req.Controllers, func(u status.UserID) bool { return !r.controlledBy(u) })
	switch {
	case req.Worker != "", req.Attempt != 0 && r.Attempt == 0:
		r = r.withSettings(req)
		r.Attempt = req.Attempt
	case req.Controllers == nil, widens:
	case r.Controllers == nil, r.Worker == "" && len(req.Controllers) < len(r.Controllers):
		r.Controllers = req.Controllers
	}
	return r
}

func (r record) hasSettingsOf(other record) bool {
	return r.Title == other.Title && r.Timeout == other.Timeout && r.Cancelable == other.Cancelable &&
		r.Exclusive == other.Exclusive && r.Replace == other.Replace &&
		reflect.DeepEqual(r.Controllers, other.Controllers) && sameJSON(r.Metadata, other.Metadata)
}

// settingsEvent returns an event with the settings that subscribers are told.
func (r record) settingsEvent(kind string) event {
	return event{Kind: kind, Title: r.Title, Cancelable: &r.Cancelable, Exclusive: r.Exclusive, Replace: r.Replace}
}

// join executes another start of the current attempt. The caller must hold r.writeMu.
func (o *owner) join(r *run, req status.RunRequest, authorize permit) error {
	next := r.rec.joined(req)
	if next.Exclusive != r.rec.Exclusive {
		if statusErr := o.reserveStart(r, next.Exclusive, req); statusErr != nil {
			return statusErr
		}
	}
	switch {
	case !next.hasSettingsOf(r.rec):
		return o.commitStart(r, next.settingsEvent(eventUpdated), req, authorize)
	case next.Worker == r.rec.Worker && next.Attempt == r.rec.Attempt:
		return nil
	}
	if statusErr := authorize.check(); statusErr != nil {
		return statusErr
	}
	if err := o.writeRecord(r, &next, authorize); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	r.rec = next
	return nil
}

// commitStart commits the event that a start request causes in an existing run.
func (o *owner) commitStart(r *run, e event, req status.RunRequest, authorize permit) error {
	e.Rev, e.start = r.rec.Rev+reloadRevGap, &req
	err := o.commit(r, e, authorize)
	o.mu.Lock()
	defer o.mu.Unlock()
	r.reopeningAs = ""
	return err
}
