package intake

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// heldStatus is a compact copy of a NATS message that has to wait: in the entrance, the backlog, a
// worker's queue, for the directory or in transit.
type heldStatus struct {
	*ingest.Target
	bytes               []byte // reply subject, header and data
	replyEnd, headerEnd int32
	check               ingest.SenderCheck // nil until it has waited for longer than a worker takes
	delay               delay
	arrivedAt           time.Time
	generation          string // of its conversation, when it entered the backlog or a lane, or was parked
}

// hold copies p to the end of buffer, which may be nil.
func hold(p *ingest.Published, buffer []byte) (_ heldStatus, extended []byte) {
	start := len(buffer)
	buffer = slices.Grow(buffer, bytesOf(p))
	buffer = append(buffer, p.Reply...)
	buffer = append(buffer, p.Header...)
	buffer = append(buffer, p.Data...)
	return heldStatus{
		Target:    p.Target,
		arrivedAt: p.ArrivedAt,
		bytes:     slices.Clip(buffer[start:]),
		replyEnd:  int32(len(p.Reply)),
		headerEnd: int32(len(p.Reply) + len(p.Header)),
	}, buffer
}

// clone returns a copy that does not share the buffer of h.
func (h heldStatus) clone() heldStatus {
	h.bytes = slices.Clone(h.bytes)
	return h
}

// published lends the bytes out.
func (h *heldStatus) published() *ingest.Published {
	return &ingest.Published{
		Target:    h.Target,
		ArrivedAt: h.arrivedAt,
		Reply:     h.bytes[:h.replyEnd:h.replyEnd],
		Header:    h.bytes[h.replyEnd:h.headerEnd:h.headerEnd],
		Data:      h.bytes[h.headerEnd:],
	}
}

func bytesOf(p *ingest.Published) int { return len(p.Reply) + len(p.Header) + len(p.Data) }

func canReply(p *ingest.Published) bool { return len(p.Reply) > 0 }

// sizeOf returns the number of bytes that count against Options.MaxPendingBytes.
func sizeOf(p *ingest.Published) int {
	const minSize = 128 // more than a heldStatus takes
	return max(len(p.Header)+len(p.Data), len(p.Subject)+len(p.Reply), minSize)
}

// costOf returns what a message counts for in the window.
func costOf(p *ingest.Published) int { return flow.Cost(sizeOf(p)) }
