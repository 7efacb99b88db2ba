package webhooks

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

// TypePrefix, followed by a status's run_event, is the type of an event.
const TypePrefix = "run."

// Types returns every type of event.
func Types() []string {
	return []string{"run.started", "run.restarted", "run.asked", "run.answered", "run.question_expired", "run.cancel_requested", "run.ended"}
}

// Event is the body of a request.
type Event struct {
	// ID identifies the event, also when it is enqueued again. It consists of letters and digits.
	ID        string    `json:"-"`
	Type      string    `json:"type"`
	Timestamp time.Time `json:"timestamp"`
	Data      Data      `json:"data"`
}

// Data names what an event is about. It has no content, such as texts or answers: that keeps the
// spool small, and leaves nothing behind when a conversation is deleted.
type Data struct {
	Conversation status.ConversationID `json:"conversation"`
	Run          string                `json:"run"`
	Attempt      int64                 `json:"attempt"`
	Rev          uint64                `json:"rev"`
	State        status.RunState       `json:"state"` // after the event
	Question     string                `json:"question,omitempty"`
	User         status.UserID         `json:"user,omitempty"`
	Parent       string                `json:"parent,omitempty"`
	Queued       bool                  `json:"queued,omitempty"`
}
