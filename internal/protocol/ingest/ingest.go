// Package ingest defines how a transport in the same process hands statuses to the
// intake, which validates and stores them like those published over NATS.
package ingest

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// MaxBurst is the maximum number of statuses in one call of Sink.Store.
const MaxBurst = 256

// HeaderKey names the key that published a delta of a run. A transport that knows the key adds it
// to the checked message, and the run service removes it. No publisher can send it.
const HeaderKey = "Status-Key"

// ErrMalformedHeader rejects a status whose headers cannot be decoded. Its id would be lost, so a
// retry would be stored twice.
var ErrMalformedHeader = status.ErrBadHeader.Withf(`malformed headers: send NATS/1.0, one "name: value" line per header, then an empty line`)

// Submission is a status as its publisher sent it.
type Submission struct {
	Conversation status.ConversationID
	Category     status.Category
	Payload      []byte
	// Header holds the publisher's headers. It is not modified.
	Header nats.Header
	// DefaultID is the deduplication id if the payload has none. It may be empty.
	DefaultID string
}

// Ack confirms that a status is stored.
type Ack struct {
	Sequence  uint64
	Duplicate bool
	// Unjoined means that the status is a delta, and its run does not exist.
	Unjoined bool
	// CancelRequested means that a user has cancelled the run of the status.
	CancelRequested bool
	// FlushMillis, unless 0, is for how long a busy owner asks the library to merge text.
	FlushMillis int
}

// Reply is JetStream's reply to a publish, or a rejection by the intake.
type Reply struct {
	Error     *status.Error `json:"error"`
	Stream    string        `json:"stream"`
	Sequence  uint64        `json:"seq"`
	Duplicate bool          `json:"duplicate"`
	Joined    *bool         `json:"joined"`

	CancelRequested bool `json:"cancel_requested"`
	FlushMillis     int  `json:"flush_ms"`
}

// Unjoined reports whether the status is a delta whose run does not exist.
func (r Reply) Unjoined() bool { return r.Joined != nil && !*r.Joined }

// Sink validates and stores statuses. It is safe for concurrent use.
type Sink interface {
	// Check validates a submission and returns the message to store, which may share the
	// payload's bytes.
	Check(context.Context, Submission) (*nats.Msg, *status.Error)
	// Admit returns an error unless the conversation exists. Check performs this test too.
	Admit(context.Context, status.ConversationID) *status.Error
	// Store sends checked messages to the stream in order and waits for it. It returns the
	// acknowledgements up to the first failure. Messages after that may be stored too.
	Store([]*nats.Msg) ([]Ack, *status.Error)
	// StoreIf is like Store, for a publisher that can lose access. It calls authorize after
	// each wait, just before it sends, and fails with its error.
	StoreIf(msgs []*nats.Msg, authorize func() *status.Error) ([]Ack, *status.Error)
	// Rejected counts a status that was refused before Store.
	Rejected(*status.Error)
}

// Origin is what nats-server guarantees about the sender of a message. The reply subject is not part
// of it, because a client may name any inbox. The zero value matches every key.
type Origin struct {
	// Known means that Limited tells whether the key is limited to some conversations.
	Known, Limited bool
	// Header is the header block of a limited key's message.
	Header []byte
}

// Rejection describes a NATS message that was rejected or dropped. Reply and Data may point into a
// reused buffer.
type Rejection struct {
	Conversation status.ConversationID // empty if it is invalid
	Category     status.Category       // status.RunRequests for a run request
	// Reply and Header can identify the publisher. Header and Data are nil under overload.
	Reply  string
	Header nats.Header
	Data   []byte
	Err    *status.Error
}

// Deleted returns the error for a status whose conversation was deleted while it was on its way.
func Deleted(c status.ConversationID) *status.Error {
	return status.ErrUnknownConversation.Withf("unknown conversation %q: it was deleted", c)
}
