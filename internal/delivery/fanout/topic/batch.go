package topic

import "slices"

// Batch is an ordered list of messages of one topic that were queued together. A receiver
// writes them in one operation, which lets the fan-out catch up under load.
type Batch struct {
	Messages []*Message

	encoded []encodedFrame
	text    *Batch // see asText
}

// BatchReceiver is a Receiver that accepts several messages at once. Single messages still
// arrive through Deliver, whose rules also apply to DeliverBatch.
type BatchReceiver interface {
	Receiver
	DeliverBatch(r *Batch, s *Subscription)
}

// Encoded returns the concatenated encodings of all messages. The rules of Message.Encoded
// apply.
func (b *Batch) Encoded(sid string, variant uint8, encode Encoder) []byte {
	return encodeOnce(&b.encoded, sid, variant, func() []byte {
		all := encode(nil, b.Messages[0], sid, variant)
		// The framing overhead is about the same for every message.
		overhead := max(0, len(all)-len(b.Messages[0].Data)) + overheadSlack
		size := 0
		for _, m := range b.Messages[1:] {
			size += overhead + len(m.Data)
		}
		all = slices.Grow(all, size)
		for _, m := range b.Messages[1:] {
			all = encode(all, m, sid, variant)
		}
		if len(all) < size/2 { // compressed: a send queue must not retain more memory than it counts
			return slices.Clone(all)
		}
		return all
	})
}

// Private returns Message.Private of the batch's messages.
func (b *Batch) Private() bool { return b.Messages[0].Private }

// Append appends the same bytes that Encoded returns, without caching them for other receivers.
func (b *Batch) Append(dst []byte, sid string, variant uint8, encode Encoder) []byte {
	for _, m := range b.Messages {
		dst = encode(dst, m, sid, variant)
	}
	return dst
}

// overheadSlack allows for messages whose framing is longer than that of the first one.
const overheadSlack = 16

// Limits of a batch, which a slow receiver must be able to queue.
const (
	MaxBatch      = 64
	maxBatchBytes = 16 << 10 // payload bytes
)

// sendInBatches delivers ms to the members in batches of at most maxBatchBytes.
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

// batchLen returns how many of n messages fit in one batch. The result is at least 1.
func batchLen(n int, bytes func(i int) int) int {
	size := bytes(0)
	for i := 1; i < min(n, MaxBatch); i++ {
		size += bytes(i)
		if size > maxBatchBytes {
			return i
		}
	}
	return min(n, MaxBatch)
}

func (t *Topic) sendBatch(ms []*Message) {
	to := t.currentMembers()
	batch := &Batch{Messages: ms}
	for i, m := range ms {
		m.earlierInBatch = ms[:i]
		m.Private = len(to.recipients) == 1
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
