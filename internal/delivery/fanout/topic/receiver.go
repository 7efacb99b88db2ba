package topic

import (
	"context"

	"github.com/statuswire/statuswire/status"
)

// Receiver takes the messages of its subscriptions.
type Receiver interface {
	// Deliver takes m for the subscription s. It must not block. Of the Fanout's
	// methods it may call Unsubscribe alone, as after a last message.
	Deliver(m *Message, s *Subscription)
	// Ended says that the fan-out ended the subscription s by itself, and why.
	Ended(s *Subscription, reason string)
}

// Pacer is a Receiver that a replay waits for.
type Pacer interface {
	Receiver
	// Ready returns when the receiver can take some more: up to 16 KiB of
	// payload, or one status. An error ends the subscription with its text as the
	// reason, but for that of ctx, which ends with the subscription.
	Ready(ctx context.Context) error
	// HasRoom is true when Ready would return at once. It must not block.
	HasRoom() bool
	// User is for whom it is. Users take turns when the stream is read for them.
	User() status.UserID
}

// UserOf is for whom the receiver is, "" when that is not known.
func UserOf(r Receiver) status.UserID {
	if p, ok := r.(Pacer); ok {
		return p.User()
	}
	return ""
}

// GapReceiver is a Receiver that can report a gap by itself. Others learn of it only from
// the next status, which a finished conversation never has.
type GapReceiver interface {
	Receiver
	// Gap is called when a replay ends with a gap that no status has reported. first is the
	// first sequence that is still stored. It must not block.
	Gap(first uint64)
}

// QueueReceiver is a Receiver that may be a member of a queue group and pass a
// message on to the others. In a group it gets Offer first, and Deliver only when
// nobody takes the message.
type QueueReceiver interface {
	Receiver
	// Offer is Deliver, and false when m is not taken: for a subscription that has
	// ended, for instance.
	Offer(m *Message, s *Subscription) (taken bool)
}
