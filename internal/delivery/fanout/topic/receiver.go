package topic

import (
	"context"

	"github.com/statuswire/statuswire/status"
)

// Receiver receives the messages of its subscriptions.
type Receiver interface {
	// Deliver receives m for the subscription s. It must not block. The only Fanout method that
	// it may call is Unsubscribe, for example after a last message.
	Deliver(m *Message, s *Subscription)
	// Deleted is called when the conversation was deleted with its statuses up to a sequence, none of
	// which follows. It may be repeated, and must not block. See deleted.go.
	Deleted(upTo uint64)
	// Ended is called when the fan-out has ended the subscription s on its own.
	Ended(s *Subscription, reason string)
}

// Pacer is a Receiver that applies backpressure to replays.
type Pacer interface {
	Receiver
	// Ready blocks until the receiver can accept another 16 KiB of payload, or one larger
	// status. ctx is canceled when the subscription ends. Any other error ends the
	// subscription, with the error's text as the reason.
	Ready(ctx context.Context) error
	// HasRoom reports whether Ready would return immediately. It must not block.
	HasRoom() bool
	// User returns the receiver's user. Stream reads are scheduled fairly among users.
	User() status.UserID
}

// UserOf returns the receiver's user, or "" if it is unknown.
func UserOf(r Receiver) status.UserID {
	if p, ok := r.(Pacer); ok {
		return p.User()
	}
	return ""
}

// GapReceiver is a Receiver that can report a gap without a status. Other receivers learn of a
// gap only from the next status, which never comes in a finished conversation.
type GapReceiver interface {
	Receiver
	// Gap is called when a replay ends with a gap that no status has reported. first is the
	// first sequence that is still stored. It must not block.
	Gap(first uint64)
}

// QueueReceiver is a Receiver that can reject a message in a queue group, so that it goes to
// another member. In a group, Offer is called first, and Deliver only if no member accepts the
// message.
type QueueReceiver interface {
	Receiver
	// Offer is like Deliver, but returns false if m is not accepted, for example because the
	// subscription has ended.
	Offer(m *Message, s *Subscription) (taken bool)
}
