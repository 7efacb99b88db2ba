package history

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// Message is one stored status. Its bytes may be shared, and must not be modified.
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
	Header natsproto.Header
	// Data is the message as the intake stored it.
	Data []byte
}

// size returns the bytes that count toward the limit of a batch.
func (m *Message) size() int { return len(m.Subject) + len(m.Header) + len(m.Data) + serverHeaderBytes }

// serverHeaderBytes is about what a client receives with each status, besides the publisher's headers.
const serverHeaderBytes = 256
