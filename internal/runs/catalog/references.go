package catalog

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// A run does not expire before what refers to it: the run with a chat turn's approvals, a
// webhook that asks the application to act on an answer, or a read-only link.

const (
	// approvalLabel marks a run whose metadata names a turn. See docs/reference/chat-approvals.md.
	approvalLabel = "chat-approval"
	// maxWebhookGrace is how long a run outlasts its delivered webhooks, so that the job which they
	// enqueue finds it. A shorter age limit shortens it.
	maxWebhookGrace = time.Hour
	// maxWebhookAge is longer than any webhook is stored.
	maxWebhookAge = 8 * 24 * time.Hour
)

// turnOf returns the id of the turn whose approvals the run holds, or "".
func turnOf(rec *state.Record) string {
	if rec.Exclusive != approvalLabel {
		return ""
	}
	var metadata struct{ Turn string }
	_ = json.Unmarshal(rec.Metadata, &metadata) // any other metadata refers to nothing
	return metadata.Turn
}

func hasDecision(rec *state.Record) bool {
	for _, q := range rec.Questions {
		if q.State == status.QuestionAnswered || q.State == status.QuestionExpired {
			return true
		}
	}
	return false
}

// trackApproval updates conversation.approvals after a change of the entry.
func (in *conversation) trackApproval(e *Entry) {
	if e.turn == "" || e.Deleted {
		delete(in.approvals, e)
		return
	}
	if in.approvals == nil {
		in.approvals = map[*Entry]struct{}{}
	}
	in.approvals[e] = struct{}{}
}

// awaitsApproval reports whether an approval run needs an ended turn. It needs its own turn, and
// the earlier turns that would have expired while it was open.
func (x *Catalog) awaitsApproval(e *Entry) bool {
	if e.Deleted || e.turn != "" {
		return false
	}
	in := x.conversations[e.Conversation]
	expiry := e.ended + int64(x.retention(e))
	for approval := range in.approvals {
		switch turn := in.runs[approval.turn]; {
		case turn == e:
			return true
		case turn == nil, turn.exclusive == "", turn.exclusive != e.exclusive, turn.Started < e.Started:
		case expiry > turn.Started && (!approval.State.Ended() || expiry < approval.ended):
			return true
		}
	}
	return false
}

// deliveries holds two readings of how far webhooks have been delivered.
type deliveries struct {
	latest, readAt time.Time
	settled        time.Time // the reading before, which is at least a grace period old
}

// WantsDeliveries reports whether it is time for another call of RecordDeliveries.
func (x *Catalog) WantsDeliveries(now time.Time) bool {
	return x.opts.Webhooks && now.Sub(x.deliveries.readAt) >= min(cmp.Or(x.opts.MaxAge, x.StatusMaxAge), maxWebhookGrace)
}

// RecordDeliveries records that no webhook from before upTo awaits its delivery now.
func (x *Catalog) RecordDeliveries(upTo, now time.Time) {
	x.deliveries = deliveries{latest: upTo, readAt: now, settled: x.deliveries.latest}
}

// isReferenced reports whether an ended run must be kept, whatever its age.
func (x *Catalog) isReferenced(e *Entry, now time.Time) bool {
	awaitsWebhook := x.opts.Webhooks && e.hasDecision && e.age(x.deliveries.settled) <= 0 && e.age(now) < maxWebhookAge
	if awaitsWebhook || x.awaitsApproval(e) || now.Before(x.linkedUntil(e)) {
		return true
	}
	return slices.ContainsFunc(e.Steps(), func(step *Entry) bool { return x.isReferenced(step, now) })
}

// linkedUntil returns how long links keep a run, or the job of which it is a step.
func (x *Catalog) linkedUntil(e *Entry) time.Time {
	if e.Tombstone || e.Deleted {
		return time.Time{}
	}
	until := x.opts.LinkedUntil(e.Conversation, e.ID)
	if e.parent != nil {
		return latest(until, x.linkedUntil(e.parent))
	}
	return until
}

// KeptUntil returns a time before which the run does not expire. An open job is taken to end now.
func (x *Catalog) KeptUntil(e *Entry, now time.Time) time.Time {
	job := cmp.Or(e.parent, e)
	end := now
	if job.State.Ended() && !job.HasOpenSteps() {
		end = time.Unix(0, max(job.ended, job.expected))
	}
	if job.steps != nil {
		end = latest(end, time.Unix(0, job.steps.lastEnd))
	}
	return latest(end.Add(x.retention(job)), x.linkedUntil(e))
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
