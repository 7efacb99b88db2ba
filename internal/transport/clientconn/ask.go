package clientconn

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// Ask sends the edge a request that a transport makes for its client, and that MayPublish
// has allowed. The error is made by clienterr.End.
func (b *Browser) Ask(subject string, body []byte, to relay.Receiver) error {
	if most := b.Grant().MaxPayloadBytes; most >= 0 && len(body) > most {
		return clienterr.End(clienterr.CloseError(status.ErrBadRequest.Withf("the request has %d bytes, at most %d are allowed", len(body), most)))
	}
	if err := b.Forward(subject, body, to); err != nil {
		return clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
	}
	return nil
}

// Welcome returns the successful reply to edge.<c>.join, not yet filtered by the grant. The
// error is made by clienterr.End.
func (b *Browser) Welcome(c status.ConversationID) (*nats.Msg, error) {
	return b.Request(status.EdgeSubject(c, status.EdgeJoin), nil)
}

// Request sends the edge a request, if the grant allows it, and returns the successful reply,
// which must be a single message. The error is made by clienterr.End.
func (b *Browser) Request(subject string, body []byte) (*nats.Msg, error) {
	if r := b.MayPublish(subject).InWords(); r.Is() {
		b.Note(subject, r)
		return nil, clienterr.End(clienterr.CloseRefused(r))
	}
	to := make(oneAnswer, 1)
	if err := b.Ask(subject, body, to); err != nil {
		return nil, err
	}
	select {
	case m := <-to:
		if refused := relay.RefusedBy(m.Header, m.Data); refused != nil {
			return nil, clienterr.End(clienterr.CloseError(refused))
		}
		if len(m.Data) == 0 { // nobody answers
			return nil, clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
		}
		return m, nil
	case <-b.ctx.Done():
		return nil, clienterr.End(clienterr.CloseDone())
	}
}

// oneAnswer receives a reply that has no parts, or an empty message if none comes. Its
// capacity must be one.
type oneAnswer chan *nats.Msg

func (oneAnswer) Part(nats.Header, []byte) {}

func (a oneAnswer) Last(header nats.Header, data []byte) { a <- &nats.Msg{Header: header, Data: data} }

func (a oneAnswer) NoAnswer() { a <- &nats.Msg{} }
