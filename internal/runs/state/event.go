package state

import (
	"bytes"
	"encoding/json"
	"maps"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Kinds of event.
const (
	EventStarted   = "started"
	EventRestarted = "restarted"
	EventUpdated   = "updated"
	EventCancel    = "cancel_requested"
	EventAsked     = "asked"
	EventAnswered  = "answered"
	EventExpired   = "question_expired"
	EventWithdrawn = "question_withdrawn"
	EventEnded     = "ended"
	EventDeleted   = "deleted"
)

// Event is a change of a run, and the metadata of the status that reports it.
type Event struct {
	Kind       string          `json:"run_event"`
	Rev        uint64          `json:"rev"`
	State      status.RunState `json:"state,omitempty"` // only if it changed
	At         time.Time       `json:"at"`
	Title      string          `json:"title,omitempty"`
	Cancelable *bool           `json:"cancelable,omitempty"`
	User       status.UserID   `json:"user,omitempty"`
	Question   string          `json:"question,omitempty"`
	Text       string          `json:"text,omitempty"`
	Options    []string        `json:"options,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	ExpiresAt  time.Time       `json:"expires_at,omitzero"`
	Value      json.RawMessage `json:"value,omitempty"`
	Error      json.RawMessage `json:"error,omitempty"`
	Result     json.RawMessage `json:"result,omitempty"`
	Attempt    status.Attempt  `json:"attempt,omitempty"` // only after the first
	Resume     bool            `json:"resume,omitempty"`
	Exclusive  string          `json:"exclusive,omitempty"`
	Replace    bool            `json:"replace,omitempty"`
	TextDigest string          `json:"text_digest,omitempty"` // only if Text is cut

	Parent      string          `json:"parent,omitempty"`
	Queued      bool            `json:"queued,omitempty"`    // after the event
	Inherited   bool            `json:"inherited,omitempty"` // the cancel is that of the parent
	Approvers   []status.UserID `json:"approvers,omitzero"`
	NeedsWorker bool            `json:"needs_worker,omitempty"`
	Job         bool            `json:"job,omitempty"`
	Retries     int             `json:"retries,omitempty"`

	HasTypedResult bool `json:"has_typed_result,omitempty"` // only the record has the value

	// These affect only the record, which is stored before the event is published.
	setsQueued    bool // it moves the run into or out of the queue, as Queued says
	withoutWorker bool // see Record.EndedWithoutWorker
}

// BeginsAttempt reports whether the event starts or restarts its run.
func (e Event) BeginsAttempt() bool { return e.Kind == EventStarted || e.Kind == EventRestarted }

// Replayable reports whether recovery can reproduce the event's change. The status of a restart or
// an update lacks some of the settings, and other events that skip a rev could hide a missing one.
func (e Event) Replayable() bool {
	switch e.Kind {
	case EventRestarted, EventUpdated, EventWithdrawn, EventDeleted:
		return false
	}
	return e.Approvers == nil && !e.HasTypedResult
}

// IsCancel reports whether the event accepts a cancel. Between two attempts, it is also the end.
func (e Event) IsCancel() bool {
	endsByCancel := e.Kind == EventEnded && (e.User != "" || e.Inherited)
	return e.Kind == EventCancel || endsByCancel
}

// After returns the record after an event that happens now. Its Pending is the event, with the
// time, rev, attempt, state, parent and queued filled in.
func (r Record) After(e Event, now time.Time) Record {
	e.At = now.UTC()
	e.Rev = max(e.Rev, r.Rev+1)
	e.Attempt = r.LaterAttempt()
	next := r.Apply(e)
	if next.State != r.State || e.Kind == EventRestarted {
		e.State = next.State
	}
	e.Parent = next.Parent
	e.Queued = next.Queued
	next.Pending = &e
	next.PendingKey = ""
	return next
}

// Apply returns the record after a complete event. It does not modify r's questions.
func (r Record) Apply(event Event) Record {
	if event.TextDigest != "" {
		digests := map[string]string{event.Question: event.TextDigest}
		maps.Copy(digests, r.Digests)
		r.Digests = digests
	}
	if !r.State.Ended() || event.BeginsAttempt() { // a change between two attempts does not bring the writes back
		r.Interrupted = event.Kind == EventEnded && event.Rev >= r.Rev+interruptRevGap
	}
	questions := map[string]status.Question{}
	maps.Copy(questions, r.Questions)
	if event.IsCancel() {
		r.CancelRequested = true
		r.CancelledBy = event.User
		r.CancelledWaiting = r.State == status.RunWaiting && !r.needsWorker()
		if r.State.Ended() {
			r.CancelledAt = event.At
		}
	}
	before := r.State
	r.Rev = event.Rev
	r.Questions = questions
	if !before.Ended() || event.BeginsAttempt() {
		r.State = status.RunRunning
	}
	if event.Kind == EventEnded {
		r.State = event.State
		if !sameJSON(event.Error, r.Error) { // otherwise the end keeps the error of the last attempt
			r.InternalError = nil
		}
		r.Error = event.Error
		r.Result = event.Result
		r.Queued = false
		if !before.Ended() {
			r.EndedAt = event.At
			r.EndedWithoutWorker = event.withoutWorker
		}
	}
	if event.setsQueued {
		r.Queued = event.Queued
		r.QueuedAt = time.Time{}
	}
	if event.Question != "" {
		questions[event.Question] = event.applyToQuestion(questions[event.Question])
	}
	for id, q := range questions {
		switch {
		case q.State != status.QuestionOpen:
		case r.State.Ended(), r.CancelRequested:
			q.State = status.QuestionClosed
			questions[id] = q
		default:
			r.State = status.RunWaiting
		}
	}
	stoppedWaiting := before == status.RunWaiting && r.State == status.RunRunning
	if r.Queued && (event.setsQueued || stoppedWaiting) {
		r.QueuedAt = event.At
	}
	return r
}

// applyToQuestion returns the question that the event names, as it is after the event.
func (e Event) applyToQuestion(q status.Question) status.Question {
	switch e.Kind {
	case EventAsked:
		q = status.Question{
			Text:        e.Text,
			Options:     e.Options,
			Metadata:    e.Metadata,
			State:       status.QuestionOpen,
			AskedAt:     e.At,
			ExpiresAt:   e.ExpiresAt,
			Attempt:     e.Attempt,
			Approvers:   e.Approvers,
			NeedsWorker: e.NeedsWorker,
		}
	case EventAnswered:
		q.State = status.QuestionAnswered
		q.Answer = &status.Answer{User: e.User, Value: e.Value, At: e.At}
	case EventExpired:
		q.State = status.QuestionExpired
	case EventWithdrawn:
		q.State = status.QuestionClosed
	}
	return q
}

// Status returns the payload of the workflow status that reports the event.
func (e Event) Status(run string) ([]byte, error) {
	data, err := strictjson.Encode(struct {
		Category  string    `json:"category"`
		Text      string    `json:"text"`
		Run       string    `json:"run"`
		Timestamp time.Time `json:"timestamp"`
		Metadata  Event     `json:"metadata"`
	}{"workflow", e.statusText(), run, e.At, e})
	if err == nil && len(data) > status.MaxMessageBytes {
		err = status.ErrTooLarge.Withf("the status that reports this would have %d bytes, at most %d are allowed: shorten it",
			len(data), status.MaxMessageBytes)
	}
	return data, err
}

// statusText returns the text of the event's status.
func (e Event) statusText() string {
	switch e.Kind {
	case EventStarted:
		if e.Queued {
			return "Run queued"
		}
		return "Run started"
	case EventRestarted:
		return "Run restarted"
	case EventUpdated:
		return "Run updated"
	case EventCancel:
		return "Cancellation requested"
	case EventAsked:
		return e.Text
	case EventAnswered:
		return "Question answered"
	case EventExpired:
		return "Question expired"
	case EventWithdrawn:
		return "Question withdrawn"
	case EventDeleted:
		return "Run deleted"
	}
	if e.State == status.RunTimedOut {
		return "Run timed out"
	}
	return "Run " + string(e.State)
}

// ReportsDeletion reports whether the JSON of an event's status says that its run was deleted.
func ReportsDeletion(data []byte) bool {
	return bytes.Contains(data, []byte(`"metadata":{"run_event":"`+EventDeleted+`"`)) // the server wrote it
}
