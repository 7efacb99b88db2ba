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
	Kind         = topic.Kind

	Receiver      = topic.Receiver
	BatchReceiver = topic.BatchReceiver
	QueueReceiver = topic.QueueReceiver
	GapReceiver   = topic.GapReceiver
	Pacer         = topic.Pacer
	GatedReceiver = topic.GatedReceiver
	Gate          = topic.Gate
	TextReceiver  = topic.TextReceiver

	Filter           = filter.Filter
	FilteredReceiver = topic.FilteredReceiver

	StreamReader = recovery.StreamReader
	Replay       = recovery.Replay
	Page         = recovery.Page
	StoredStatus = recovery.StoredStatus
	StreamState  = recovery.StreamState
)

// The kinds of a Message.
const (
	KindStatus = topic.KindStatus
	KindText   = topic.KindText
	KindRun    = topic.KindRun
)

// MaxPacedBytes is the usual maximum sent between two calls of Pacer.Ready: 16 KiB of payload
// plus headers. A single large status can exceed it.
const MaxPacedBytes = 32 << 10

// Errors that callers may check for.
var (
	// ErrNotResumable is returned by SubscribeAfter for a subject that spans conversations.
	ErrNotResumable = topic.ErrNotResumable
	// ErrAheadOfStream is returned by a Replay whose position does not belong to the current
	// stream.
	ErrAheadOfStream = recovery.ErrAheadOfStream
)

// IsPermanent reports whether an error from Subscribe or SubscribeAfter means that the
// subscription is not allowed, so that retrying does not help. All other errors are transient.
func IsPermanent(err error) bool {
	return errors.Is(err, ErrUpstreamLimit) || errors.Is(err, ErrTooManyGroups) || isSubscriptionRejection(err)
}

// ParseFilter calls filter.Parse.
func ParseFilter(minPriority string, conflateMillis int64) (Filter, error) {
	return filter.Parse(minPriority, conflateMillis)
}
