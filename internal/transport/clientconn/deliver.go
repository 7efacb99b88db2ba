package clientconn

import "github.com/statuswire/statuswire/internal/delivery/fanout"

// Write writes a message in the form that encode gives it. The frame is shared with the topic's
// other sockets or, if there are none, needs no allocation. Write reports whether the
// subscription has now had its last message.
func (sub *Subscription) Write(m *fanout.Message, sid string, variant uint8, encode fanout.Encoder) (last bool) {
	low := m.Low && GapBefore(m) == "" // a gap is never shed
	if m.Private {
		return sub.Outbox().DeliverUnshared(sub.Tally(), low, func(dst []byte) []byte { return encode(dst, m, sid, variant) })
	}
	return sub.Outbox().Deliver(sub.Tally(), m.Encoded(sid, variant, encode), low)
}

// WriteRun is Write for several messages. It returns false, and writes nothing, if they have to
// be written one by one.
func (sub *Subscription) WriteBatch(r *fanout.Run, sid string, variant uint8, encode fanout.Encoder) bool {
	if r.Private() {
		return sub.Outbox().DeliverUnsharedBatch(sub.Tally(), len(r.Messages), func(dst []byte) []byte { return r.Append(dst, sid, variant, encode) })
	}
	return sub.Outbox().DeliverBatch(sub.Tally(), len(r.Messages), r.Encoded(sid, variant, encode))
}
