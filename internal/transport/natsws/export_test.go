package natsws

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// Encode makes the frame of a message for a browser that reads headers.
func Encode(m *fanout.Message, sid string) []byte { return encodeMessage(nil, m, sid, variantHeaders) }

// Shared is the frame of a message that sockets with the sid share.
func Shared(m *fanout.Message, sid string, compressed bool) []byte {
	if compressed {
		return m.Encoded(sid, variantHeaders|variantDeflate, encodeMessage)
	}
	return m.Encoded(sid, variantHeaders, encodeMessage)
}

// Receiver is a subscription of a browser that reads headers.
func (s *Socket) Receiver(subject, sid string) fanout.Receiver {
	r := &receiver{variant: variantHeaders}
	r.Init(&s.Session, subject, "", sid)
	return r
}

// ReadAll reads until the socket ends, and says why.
func (s *Socket) ReadAll() clienterr.Closing { return *s.closingFor(s.ws.ReadAll()) }
