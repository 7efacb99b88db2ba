package topic

import "slices"

// Run is messages of one topic, in order, that were waiting together: a receiver
// writes them at once. Under load that is what lets a fan-out catch up.
type Batch struct {
	Messages []*Message

	encoded []encodedFrame
}

// RunReceiver is a Receiver that can take several messages at once. It then gets
// one message by Deliver and more by DeliverRun; the same rules hold for both.
type BatchReceiver interface {
	Receiver
	DeliverBatch(r *Batch, s *Subscription)
}

// Encoded is all messages as encode makes them, one behind the other. Rules are as of
// Message.Encoded.
func (r *Batch) Encoded(sid string, variant uint8, encode Encoder) []byte {
	return encodeOnce(&r.encoded, sid, variant, func() []byte {
		all := encode(nil, r.Messages[0], sid, variant)
		// What stands around the payload is about as long for all of them.
		overhead := max(0, len(all)-len(r.Messages[0].Data)) + overheadSlack
		size := 0
		for _, m := range r.Messages[1:] {
			size += overhead + len(m.Data)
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
func (r *Batch) Private() bool { return r.Messages[0].Private }

// Append appends what Encoded returns, without keeping it for other receivers.
func (r *Batch) Append(dst []byte, sid string, variant uint8, encode Encoder) []byte {
	for _, m := range r.Messages {
		dst = encode(dst, m, sid, variant)
	}
	return dst
}

// slack is by how much one message may have more around its payload than the first one.
const overheadSlack = 16

// Bounds of a run: a receiver that is slow must be able to queue it.
const (
	MaxBatch      = 64
	maxBatchBytes = 16 << 10 // of payload
)

// sendRun hands ms to the members, at most maxRunBytes at once.
func (t *Topic) sendInBatches(ms []*Message) {
	for len(ms) > 0 {
		n := batchLen(len(ms), func(i int) int { return len(ms[i].Data) })
		t.hasUnsent = n < len(ms)
		if n == 1 {
			t.send(ms[0])
		} else {
			t.sendBatch(ms[:n])
		}
		ms = ms[n:]
	}
}

// fitting is how many of n messages, the first in any case, go into one run.
func batchLen(n int, bytes func(i int) int) int {
	size := bytes(0)
	for i := 1; i < min(n, MaxBatch); i++ {
		if size += bytes(i); size > maxBatchBytes {
			return i
		}
	}
	return min(n, MaxBatch)
}

func (t *Topic) sendBatch(ms []*Message) {
	to := t.currentMembers()
	batch := &Batch{Messages: ms}
	for i, m := range ms {
		m.earlierInBatch, m.Private = ms[:i], len(to.recipients) == 1
	}
	for _, r := range to.recipients {
		if r.batchReceiver != nil {
			r.batchReceiver.DeliverBatch(batch, r.subscription)
			continue
		}
		for _, m := range ms {
			r.receiver.Deliver(m, r.subscription)
		}
	}
	for _, m := range ms {
		m.earlierInBatch = nil
		t.recordSent(m, to.live)
	}
}
