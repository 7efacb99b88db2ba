package clientconn

import (
	"strconv"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/status"
)

// The first status after a gap caused by retention carries a header that reports the gap. If
// that status is withheld from the client, the header moves to the next one.

// GapBefore returns the message's gap header, or "" if no gap precedes it.
func GapBefore(m *fanout.Message) string { return m.Header.Get(status.HeaderTruncated) }

// Withhold skips a message that the client may not receive. It does not count as a delivery,
// and its gap header is saved for the next message.
func (sub *Subscription) Withhold(m *fanout.Message) {
	m.Decline()
	sub.saveGap(m)
}

func (sub *Subscription) saveGap(m *fanout.Message) {
	if gap := GapBefore(m); len(gap) > 0 {
		sub.gap.Store(&gap)
	}
}

// AttachGap returns m with the saved gap header, if there is one.
func (sub *Subscription) AttachGap(m *fanout.Message) *fanout.Message {
	gap := sub.gap.Swap(nil)
	if gap == nil || len(GapBefore(m)) > 0 {
		return m
	}
	return withHeader(m, status.HeaderTruncated, *gap)
}

// TakeGap returns the first sequence of the saved gap header, for a caller that reports the gap itself.
func (sub *Subscription) TakeGap() (first uint64, ok bool) {
	gap := sub.gap.Swap(nil)
	if gap == nil {
		return 0, false
	}
	first, _ = strconv.ParseUint(*gap, 10, 64) // the fan-out has written it
	return first, true
}

// withHeader returns a copy of m with one more header. It is never dropped for its priority.
func withHeader(m *fanout.Message, name, value string) *fanout.Message {
	return &fanout.Message{Subject: m.Subject, Header: m.Header.With(name, value), Data: m.Data, Sequence: m.Sequence}
}

// HasGap reports whether a gap has yet to be reported to the client.
func (sub *Subscription) HasGap() bool { return sub.gap.Load() != nil }
