package clientconn

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// SendRequest sends the edge a request on behalf of the client. MayPublish must have allowed
// it. Errors are created by clienterr.End.
func (s *Session) SendRequest(subject string, body []byte, to relay.Receiver) error {
	if maxBytes := s.Grant().MaxPayloadBytes; maxBytes >= 0 && len(body) > maxBytes {
		return clienterr.End(clienterr.CloseError(status.ErrBadRequest.Withf("the request has %d bytes, at most %d are allowed", len(body), maxBytes)))
	}
	if err := s.Forward(subject, body, to); err != nil {
		return clienterr.End(clienterr.CloseTransient(clienterr.ReasonUnavailable))
	}
	return nil
}

// RequestJoin returns the successful reply to edge.<c>.join, not yet filtered by the grant.
// Errors are created by clienterr.End.
func (s *Session) RequestJoin(c status.ConversationID) (*nats.Msg, error) {
	return s.Request(status.EdgeSubject(c, status.EdgeJoin), nil)
}

// Request sends the edge a request, if the grant allows it, and returns the successful reply,
// which must be a single message. Errors are created by clienterr.End.
func (s *Session) Request(subject string, body []byte) (*nats.Msg, error) {
	if r := s.MayPublish(subject).WithDefaultReason(); r.IsRefused() {
		s.RecordRefusal(subject, r)
		return nil, clienterr.End(clienterr.CloseRefused(r))
	}
	to := make(singleReply, 1)
	if err := s.SendRequest(subject, body, to); err != nil {
		return nil, err
	}
	select {
	case m := <-to:
		if refused := relay.ReplyError(m.Header, m.Data); refused != nil {
			return nil, clienterr.End(clienterr.CloseError(refused))
		}
		if len(m.Data) == 0 { // no responders
			return nil, clienterr.End(clienterr.CloseTransient(clienterr.ReasonUnavailable))
		}
		return m, nil
	case <-s.ctx.Done():
		return nil, clienterr.End(clienterr.CloseNormal())
	}
}

// singleReply receives a single-message reply, or an empty message if no reply arrives. Its
// capacity must be one.
type singleReply chan *nats.Msg

func (singleReply) OnPart(nats.Header, []byte) {}

func (r singleReply) OnLast(header nats.Header, data []byte) {
	r <- &nats.Msg{Header: header, Data: data}
}

func (r singleReply) OnTimeout() { r <- &nats.Msg{} }
