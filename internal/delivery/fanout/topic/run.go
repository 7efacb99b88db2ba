package topic

import "slices"

// Run is messages of one topic, in order, that were waiting together: a receiver
// writes them at once. Under load that is what lets a fan-out catch up.
type Run struct {
	Messages []*Message

	encoded []encoded
}

// RunReceiver is a Receiver that can take several messages at once. It then gets
// one message by Deliver and more by DeliverRun; the same rules hold for both.
type RunReceiver interface {
	Receiver
	DeliverRun(r *Run, s *Subscription)
}

// Encoded is all messages as encode makes them, one behind the other. Rules are as of
// Message.Encoded.
func (r *Run) Encoded(sid string, variant uint8, encode Encoder) []byte {
	return encodeOnce(&r.encoded, sid, variant, func() []byte {
		all := encode(nil, r.Messages[0], sid, variant)
		// What stands around the payload is about as long for all of them.
		around := max(0, len(all)-len(r.Messages[0].Data)) + slack
		size := 0
		for _, m := range r.Messages[1:] {
			size += around + len(m.Data)
		}
		all = slices.Grow(all, size)
		for _, m := range r.Messages[1:] {
			all = encode(all, m, sid, variant)
		}
		if len(all) < size/2 { // compressed: a send queue must not hold more than it counts
			return slices.Clone(all)
		}
		return all
	})
}

// Private is Message.Private.
func (r *Run) Private() bool { return r.Messages[0].Private }

// Append appends what Encoded returns, without keeping it for other receivers.
func (r *Run) Append(dst []byte, sid string, variant uint8, encode Encoder) []byte {
	for _, m := range r.Messages {
		dst = encode(dst, m, sid, variant)
	}
	return dst
}

// slack is by how much one message may have more around its payload than the first one.
const slack = 16

// Bounds of a run: a receiver that is slow must be able to queue it.
const (
	MaxRun      = 64
	maxRunBytes = 16 << 10 // of payload
)

// sendRun hands ms to the members, at most maxRunBytes at once.
func (t *Topic) sendRun(ms []*Message) {
	for len(ms) > 0 {
		n := fitting(len(ms), func(i int) int { return len(ms[i].Data) })
		t.unsent = n < len(ms)
		if n == 1 {
			t.send(ms[0])
		} else {
			t.sendTogether(ms[:n])
		}
		ms = ms[n:]
	}
}

// fitting is how many of n messages, the first in any case, go into one run.
func fitting(n int, bytes func(i int) int) int {
	size := bytes(0)
	for i := 1; i < min(n, MaxRun); i++ {
		if size += bytes(i); size > maxRunBytes {
			return i
		}
	}
	return min(n, MaxRun)
}

func (t *Topic) sendTogether(ms []*Message) {
	to := t.current()
	run := &Run{Messages: ms}
	for i, m := range ms {
		m.ahead, m.Private = ms[:i], len(to.recipients) == 1
	}
	for _, r := range to.recipients {
		if r.runs != nil {
			r.runs.DeliverRun(run, r.subscription)
			continue
		}
		for _, m := range ms {
			r.receiver.Deliver(m, r.subscription)
		}
	}
	for _, m := range ms {
		m.ahead = nil
		t.sent(m, to.live)
	}
}
