package fanout

import (
	"errors"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/fanout/upstream"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// What the rooms above speak of with the fan-out: they know it alone.
type (
	Message      = topic.Message
	Run          = topic.Run
	Subscription = topic.Subscription

	Receiver      = topic.Receiver
	RunReceiver   = topic.RunReceiver
	QueueReceiver = topic.QueueReceiver
	Pacer         = topic.Pacer

	Interest = upstream.Interest

	Repair      = recovery.Repair
	Replay      = recovery.Replay
	Piece       = recovery.Piece
	Stored      = recovery.Stored
	StreamState = recovery.StreamState
)

// MaxGroups is how many queue groups of one user there may be in a conversation.
const MaxGroups = upstream.MaxGroups

// PieceBytes is what is sent between two calls of Pacer.Ready: 16 KiB and headers, seldom
// one large status.
const PieceBytes = 32 << 10

// What callers test for.
var (
	// ErrStopped is returned by Subscribe and SubscribeAfter after Stop.
	ErrStopped = upstream.ErrStopped
	// ErrFull is returned by them when the server allows no further subscription.
	ErrFull = upstream.ErrFull
	// ErrGroups is returned by Subscribe for a queue group when the user has begun
	// MaxGroups in the conversation.
	ErrGroups = upstream.ErrGroups
	// ErrNoPlace is returned by SubscribeAfter for a subject of more than one
	// conversation.
	ErrNoPlace = topic.ErrNoPlace
	// ErrAheadOfStream is returned by a Replay whose place is of other data.
	ErrAheadOfStream = recovery.ErrAheadOfStream
)

// IsRefusal is true for an error of Subscribe and SubscribeAfter that says that the server
// allows no such subscription: trying again does not help, as it does with all others.
func IsRefusal(err error) bool {
	return errors.Is(err, ErrFull) || errors.Is(err, ErrGroups) || upstream.IsRefusal(err)
}
