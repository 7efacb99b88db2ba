package natsws

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
)

// receiver is a subscription that the fan-out delivers to.
type receiver struct {
	variant uint8 // copied from the socket
	clientconn.Subscription
}

func (s *Socket) newReceiver(subject, queue, sid string) *receiver {
	r := &receiver{variant: s.variant}
	r.Init(&s.Session, subject, queue, sid)
	r.EnableLiveText(s.text)
	return r
}

// Deliver implements fanout.Receiver.
func (r *receiver) Deliver(m *fanout.Message, _ *fanout.Subscription) {
	if !r.MayReceive(m.Subject) {
		r.Withhold(m)
		return
	}
	if r.HasGap() {
		m = r.AttachGap(m)
	}
	if r.Write(m, r.SID(), r.variant, encodeMessage) {
		r.Drop()
	}
}

// Offer implements fanout.QueueReceiver.
func (r *receiver) Offer(m *fanout.Message, _ *fanout.Subscription) bool {
	if !r.MayReceive(m.Subject) {
		return false
	}
	taken, last := r.Outbox().Offer(r.Tally(), m.Encoded(r.SID(), r.variant, encodeMessage), m.Low)
	if last {
		r.Drop()
	}
	return taken
}

// DeliverBatch implements fanout.BatchReceiver. It uses a single write unless the messages must be
// checked individually.
func (r *receiver) DeliverBatch(run *fanout.Batch, up *fanout.Subscription) {
	if !r.Filtered() && !r.HasGap() && r.WriteBatch(run, r.SID(), r.variant, encodeMessage) {
		return
	}
	for _, m := range run.Messages {
		r.Deliver(m, up)
	}
}

// encodeMessage appends the frame that every socket with this sid and variant gets.
func encodeMessage(dst []byte, m *fanout.Message, sid string, variant uint8) []byte {
	out := natsproto.Msg{Subject: m.Subject, SID: sid, Payload: m.Data}
	var block [512]byte // most headers fit, and need no allocation
	if variant&variantHeaders != 0 {
		out.Header = appendDeliveredHeader(block[:0], m.Header)
	}
	return appendSharedFrame(dst, m, out, variant)
}

// The fan-out asks a receiver for these interfaces.
var (
	_ fanout.BatchReceiver    = (*receiver)(nil)
	_ fanout.FilteredReceiver = (*receiver)(nil)
	_ fanout.GatedReceiver    = (*receiver)(nil)
	_ fanout.Pacer            = (*receiver)(nil)
	_ fanout.QueueReceiver    = (*receiver)(nil)
	_ fanout.TextReceiver     = (*receiver)(nil)
)
