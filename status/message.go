package status

import (
	"encoding/json"
	"time"
)

// MaxMessageBytes is the largest payload that a publisher may send.
const MaxMessageBytes = 64 << 10

// MaxStoredBytes is the size of the largest stored message: the payload with missing fields
// filled in, plus headers. Stream and server limits must allow at least this much.
const MaxStoredBytes = MaxMessageBytes + MaxHeaderBytes + 1<<10

// MaxDepth is how deep a payload may nest; its outermost object is level 1.
const MaxDepth = 64

// MaxIDBytes is the maximum length of Message.ID.
const MaxIDBytes = 128

// Message is a status as services publish it and clients receive it:
//
//	{"category":"engine","text":"Processing query…","metadata":{"step":1},"timestamp":"2024-01-19T12:00:00Z"}
//
// Only Text is required. Other JSON fields are delivered to clients unchanged, but this type
// does not represent them.
type Message struct {
	// Category is filled in from the subject when empty.
	Category Category `json:"category,omitempty"`
	// Text is a human-readable description of what happened. It must not be empty.
	Text string `json:"text"`
	// Metadata is an optional, application-defined JSON object.
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// Timestamp is when the event happened. If it is zero, the server uses the arrival time.
	Timestamp time.Time `json:"timestamp,omitzero"`
	// Priority is PriorityNormal when empty.
	Priority Priority `json:"priority,omitempty"`
	// ID makes publishing idempotent: within the stream's two-minute duplicate window, only the
	// first status with a given id on a subject is stored. It is optional, and has 1 to 128
	// printable ASCII characters.
	ID string `json:"id,omitempty"`
}

// Priority determines which statuses may be delayed or dropped for a slow client.
type Priority string

// The priorities. A message without one is normal.
const (
	PriorityLow    Priority = "low"
	PriorityNormal Priority = "normal"
	PriorityHigh   Priority = "high"
	PriorityUrgent Priority = "urgent"
)

// Known reports whether p is one of the four priorities.
func (p Priority) Known() bool {
	switch p {
	case PriorityLow, PriorityNormal, PriorityHigh, PriorityUrgent:
		return true
	}
	return false
}

// AtLeast reports whether p is at least as urgent as minimum. An unknown priority counts as
// normal.
func (p Priority) AtLeast(minimum Priority) bool { return p.rank() >= minimum.rank() }

func (p Priority) rank() int {
	switch p {
	case PriorityLow:
		return 0
	case PriorityHigh:
		return 2
	case PriorityUrgent:
		return 3
	}
	return 1
}

// UnmarshalJSON decodes a stored status. Unlike encoding/json, and like the other clients, it
// matches field names case-sensitively.
func (m *Message) UnmarshalJSON(data []byte) error {
	if string(data) == "null" { // no-op by convention
		return nil
	}
	env, err := parseEnvelope(data)
	if err != nil {
		return err
	}
	var decoded Message
	for f, dst := range [numFields]any{
		fieldCategory:  &decoded.Category,
		fieldText:      &decoded.Text,
		fieldMetadata:  &decoded.Metadata,
		fieldTimestamp: &decoded.Timestamp,
		fieldPriority:  &decoded.Priority,
		fieldID:        &decoded.ID,
	} {
		if raw := env.value(data, field(f)); raw != nil {
			if err := json.Unmarshal(raw, dst); err != nil {
				return err
			}
		}
	}
	*m = decoded
	return nil
}
