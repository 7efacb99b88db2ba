package sendqueue

import "bytes"

// DeliverUnshared is like Deliver for a frame that no other socket gets. encode appends it to a
// pooled buffer, which is copied only if the frame must be queued.
func (o *Outbox) DeliverUnshared(t *Tally, low bool, encode func(dst []byte) []byte) (last bool) {
	buffer := scratch.Get().(*[]byte)
	frame := encode((*buffer)[:0])
	defer putScratch(buffer, frame)
	return o.deliver(t, frame, low, true)
}

// DeliverUnsharedBatch is like DeliverUnshared for a batch; see DeliverBatch.
func (o *Outbox) DeliverUnsharedBatch(t *Tally, n int, encode func(dst []byte) []byte) bool {
	buffer := scratch.Get().(*[]byte)
	frames := encode((*buffer)[:0])
	defer putScratch(buffer, frames)
	return o.deliverBatch(t, n, frames, true)
}

// copyQueuedLocked replaces the queue's entries, starting at index from, with copies.
func (o *Outbox) copyQueuedLocked(from int) {
	for i := from; i < len(o.queue); i++ {
		o.queue[i] = bytes.Clone(o.queue[i])
	}
}
