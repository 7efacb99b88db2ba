package fanout

import (
	"errors"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/filter"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// Aliases, so that callers need to import only this package.
type (
	Message      = topic.Message
	Batch        = topic.Batch
	Encoder      = topic.Encoder
	Subscription = topic.Subscription

	Receiver      = topic.Receiver
	BatchReceiver = topic.BatchReceiver
	QueueReceiver = topic.QueueReceiver
	GapReceiver   = topic.GapReceiver
	Pacer         = topic.Pacer

	Filter           = filter.Filter
	FilteredReceiver = topic.FilteredReceiver

	StreamReader = recovery.StreamReader
	Replay       = recovery.Replay
	Page         = recovery.Page
	StoredStatus = recovery.StoredStatus
	StreamState  = recovery.StreamState
)

// PieceBytes is what is sent between two calls of Pacer.Ready: 16 KiB and headers, seldom
// one large status.
const MaxPacedBytes = 32 << 10

// What callers test for.
var (
	// ErrNoPlace is returned by SubscribeAfter for a subject of more than one
	// conversation.
	ErrNotResumable = topic.ErrNotResumable
	// ErrAheadOfStream is returned by a Replay whose place is of other data.
	ErrAheadOfStream = recovery.ErrAheadOfStream
)

// IsRefusal is true for an error of Subscribe and SubscribeAfter that says that the server
// allows no such subscription: trying again does not help, as it does with all others.
func IsPermanent(err error) bool {
	return errors.Is(err, ErrUpstreamLimit) || errors.Is(err, ErrTooManyGroups) || isSubscriptionRejection(err)
}

// ParseFilter is filter.Parse.
func ParseFilter(minPriority string, conflateMillis int64) (Filter, error) {
	return filter.Parse(minPriority, conflateMillis)
}
