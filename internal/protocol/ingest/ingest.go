// Package ingest defines how statuses pass from a transport to the intake, and on to their runs.
//
// A transport lends the intake a Published, which it parses once into a Status. All later steps take
// that Status, whether it came over NATS, over HTTP or from another stream, alone or in a batch.
package ingest

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

const (
	// MaxBurst is the maximum number of statuses that are stored with one call.
	MaxBurst = runop.MaxBatchLength
	// MaxBatchBytes limits a publisher's batch, which has at most MaxBurst statuses.
	MaxBatchBytes = 1 << 20
)

// ErrMalformedHeader rejects a status whose headers cannot be decoded. Its id would be lost, so a
// retry would be stored twice.
var ErrMalformedHeader = status.ErrBadHeader.Withf(`malformed headers: send NATS/1.0, one "name: value" line per header, then an empty line`)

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

// Intake validates and stores statuses for a transport in the same process. It is safe for
// concurrent use.
type Intake interface {
	// Validate returns the status to store.
	Validate(context.Context, Published) (*Status, *status.Error)
	// Knows reports whether Validate would find the category in memory. It does not block.
	Knows(status.ConversationID, status.Category) bool
	// Admit returns an error unless the conversation exists. Validate performs this test too.
	Admit(context.Context, status.ConversationID) *status.Error
	// CheckStall returns an error if a request that arrived at that time may be older than a deletion
	// which this node has missed, because it was stalled. It does not block.
	CheckStall(arrivedAt time.Time) *status.Error
	// StoreInOrder sends statuses to the stream, and waits for the outcome of each. It calls authorize
	// after each wait, just before it sends. Statuses that are not sent because of an earlier error
	// have that error too.
	StoreInOrder(statuses []*Status, authorize func() *status.Error) []Outcome
	// StoreEach is like StoreInOrder, for statuses that do not depend on each other.
	StoreEach([]*Status, Authorizer) []Outcome
	// Rejected counts a status that was refused before it was passed on to be stored.
	Rejected(*status.Error)
}

// Authorizer is called after each wait, just before statuses of a batch are sent.
type Authorizer interface {
	// AuthorizeSender decides on all of them, and AuthorizeItem on the one with an index.
	AuthorizeSender() *status.Error
	AuthorizeItem(index int) *status.Error
}

// Outcome is the reply to one status. The zero value means none yet.
type Outcome struct {
	Ack Ack
	Err *status.Error
}

// Origin is what nats-server guarantees about the sender of a message. The reply subject is not part
// of it, because a client may name any inbox. The zero value matches every key.
type Origin struct {
	// Known means that Limited tells whether the key is limited to some conversations.
	Known, Limited bool
	// Header is the header block of a limited key's message.
	Header []byte
}

// SenderCheck rejects a NATS message whose publisher may have lost access since the check was made. It does not block.
type SenderCheck func(status.ConversationID, status.Category, Origin) *status.Error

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

// Deleted returns the error for a status or a run request whose conversation was deleted after its work began.
func Deleted(c status.ConversationID, payload []byte) *status.Error {
	if json.Valid(payload) {
		if run := status.RunFieldsOf(payload).Run; run != "" {
			return runop.DeletedError(run)
		}
	}
	return status.ErrUnknownConversation.Withf("unknown conversation %q: it was deleted", c)
}

// PassedOn returns the error for work that began before an external directory gave the id to other users.
func PassedOn(c status.ConversationID) *status.Error {
	return status.ErrUnknownConversation.Withf("the directory has given the id %q to other users since this work began", c)
}
