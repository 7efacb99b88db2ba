package natsws

import (
	"errors"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/transport/websocket"
)

// MessagePart implements websocket.Handler.
func (s *Socket) MessagePart(part []byte) error { return s.parser.Feed(part, s.dispatch) }

// MessageEnd implements websocket.Handler. An operation may span messages.
func (*Socket) MessageEnd(bool) error { return nil }

// closingFor converts a read error to the reason for closing the socket.
func (s *Socket) closingFor(err error) *clienterr.CloseReason {
	var tooLarge *natsproto.PayloadError
	var c clienterr.CloseReason
	switch {
	case errors.Is(err, natsproto.ErrControlLineTooLong) && !s.connected:
		c = clienterr.CloseConnectTooLong(s.endpoint.opts.MaxControlLineBytes)
	case errors.Is(err, natsproto.ErrControlLineTooLong):
		c = clienterr.CloseTooLarge(natsproto.ErrControlLineTooLong, s.endpoint.opts.MaxControlLineBytes)
	case errors.As(err, &tooLarge):
		c = clienterr.CloseTooLarge(natsproto.ErrPayloadTooLarge, tooLarge.Limit)
	case errors.Is(err, natsproto.ErrConnectFirst):
		c = clienterr.CloseDenied(clienterr.ReasonConnectFirst)
	case errors.Is(err, natsproto.ErrUnknownOperation):
		c = clienterr.CloseProtocol(err)
	default:
		return websocket.ClosingFor(err)
	}
	return &c
}
