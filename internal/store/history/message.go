package history

import (
	"time"

	"github.com/nats-io/nats.go"
)

// Message is one stored status.
type Message struct {
	// Subject is status.<conversation>.<category>.
	Subject string
	// Sequence is the message's stream sequence.
	Sequence uint64
	// Time is when the stream stored it.
	Time time.Time
	// Header holds the headers set by the publisher and the intake, or is nil. The headers
	// that direct get adds, such as Nats-Sequence, are removed. In particular, its
	// Nats-Last-Sequence refers to the previous message in the reply rather than on the
	// subject, and must not be confused with the live header.
	Header nats.Header
	// Data is the message as the intake stored it.
	Data []byte
}
