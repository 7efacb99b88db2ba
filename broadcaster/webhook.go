package broadcaster

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/status"
)

// maxWebhookBytes is far above the size of an event.
const maxWebhookBytes = 64 << 10

// WebhookEvent is a change of a run. It has no parts or answers: Publisher.GetRun returns those.
type WebhookEvent struct {
	// ID is the same in each delivery of the event.
	ID string `json:"id"`
	// Type is for example "run.answered". Ignore types that you do not know.
	Type         string                `json:"type"`
	Timestamp    time.Time             `json:"timestamp"`
	Conversation status.ConversationID `json:"conversation"`
	Run          string                `json:"run"`
	Attempt      status.Attempt        `json:"attempt"`
	Rev          uint64                `json:"rev"`
	State        status.RunState       `json:"state"`              // after the event
	Question     string                `json:"question,omitempty"` // its id
	User         status.UserID         `json:"user,omitempty"`     // who answered or cancelled
	Parent       string                `json:"parent,omitempty"`   // set for a step
	Queued       bool                  `json:"queued,omitempty"`
	// Error is the whole error of a run that has ended, which is not meant for users. A value that is
	// not a string is given as JSON.
	Error string `json:"-"`
}

// VerifyWebhook reads the body of a request from the server, and returns its event. secret is as in
// the server's configuration; while you rotate it, give one on each line.
//
// The error is status.ErrUnauthorized unless the request was signed with a secret within five
// minutes of now. An event may be delivered more than once.
func VerifyWebhook(secret string, r *http.Request) (WebhookEvent, error) {
	secrets, err := webhook.ParseSecrets([]byte(secret))
	if err != nil {
		return WebhookEvent{}, fmt.Errorf("verify webhook: %w", err)
	}
	var body []byte
	if r.Body != nil {
		body, err = io.ReadAll(io.LimitReader(r.Body, maxWebhookBytes)) // a longer one fails the signature
	}
	if err != nil {
		return WebhookEvent{}, fmt.Errorf("verify webhook: read the body: %w", err)
	}
	if err := new(webhook.Verifier).Verify(time.Now(), secrets, r.Header, body); err != nil {
		return WebhookEvent{}, status.ErrUnauthorized.Withf("%v", err)
	}
	var sent struct {
		Type      string
		Timestamp time.Time
		Data      struct {
			WebhookEvent
			Error json.RawMessage
		}
	}
	if json.Unmarshal(body, &sent) != nil || sent.Type == "" {
		return WebhookEvent{}, status.ErrBadRequest.Withf("the webhook is signed, but is not a Statuswire event")
	}
	event := sent.Data.WebhookEvent
	if json.Unmarshal(sent.Data.Error, &event.Error) != nil {
		event.Error = string(sent.Data.Error)
	}
	event.ID = r.Header.Get(webhook.HeaderID)
	event.Type = sent.Type
	event.Timestamp = sent.Timestamp
	return event, nil
}
