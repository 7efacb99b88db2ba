package natsws

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// Encode returns the frame of a message for a client that supports headers.
func Encode(m *fanout.Message, sid string) []byte { return encodeMessage(nil, m, sid, variantHeaders) }

// Shared returns the cached frame that sockets with the given sid share.
func Shared(m *fanout.Message, sid string, compressed bool) []byte {
	if compressed {
		return m.Encoded(sid, variantHeaders|variantDeflate, encodeMessage)
	}
	return m.Encoded(sid, variantHeaders, encodeMessage)
}

// Receiver returns a subscription for a client that supports headers.
func (s *Socket) Receiver(subject, sid string) fanout.Receiver {
	r := &receiver{variant: variantHeaders}
	r.Init(&s.Session, subject, "", sid)
	return r
}

// ReadAll reads until the socket ends, and returns the reason.
func (s *Socket) ReadAll() clienterr.CloseReason { return *s.closingFor(s.ws.ReadAll()) }
