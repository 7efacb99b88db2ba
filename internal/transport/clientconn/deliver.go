package clientconn

import "github.com/statuswire/statuswire/internal/delivery/fanout"

// Write encodes a message and writes it to the outbox. The frame is shared with the topic's
// other sockets; if there are none, it needs no allocation. Write reports whether the
// subscription has reached its message limit.
func (sub *Subscription) Write(m *fanout.Message, sid string, variant uint8, encode fanout.Encoder) (last bool) {
	low := m.Low && GapBefore(m) == "" // never drop a gap notice
	if m.Private {
		return sub.Outbox().DeliverUnshared(sub.Tally(), low, func(dst []byte) []byte { return encode(dst, m, sid, variant) })
	}
	return sub.Outbox().Deliver(sub.Tally(), m.Encoded(sid, variant, encode), low)
}

// WriteBatch is like Write for several messages. It writes nothing and returns false if they
// must be written one by one.
func (sub *Subscription) WriteBatch(r *fanout.Batch, sid string, variant uint8, encode fanout.Encoder) bool {
	if r.Private() {
		return sub.Outbox().DeliverUnsharedBatch(sub.Tally(), len(r.Messages), func(dst []byte) []byte { return r.Append(dst, sid, variant, encode) })
	}
	return sub.Outbox().DeliverBatch(sub.Tally(), len(r.Messages), r.Encoded(sid, variant, encode))
}
