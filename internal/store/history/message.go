package history

import (
	"time"

	"github.com/nats-io/nats.go"
)

// Message is one stored status.
type Message struct {
	// Subject is status.<conversation>.<category>.
	Subject string
	// Sequence is the message's place in the stream.
	Sequence uint64
	// Time is when the stream stored it.
	Time time.Time
	// Header is what the publisher and the broadcaster wrote; nil if nothing.
	// What direct get adds (Nats-Sequence and the like) is in the fields above
	// and not in here: its Nats-Last-Sequence counts within the answer, not
	// within the subject, and must not be taken for the live one.
	Header nats.Header
	// Data is the message as the broadcaster stored it.
	Data []byte
}
