package natsws

import (
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// dispatch handles one operation; the next one waits until it returns. An error closes the
// socket.
func (s *Socket) dispatch(op *natsproto.Operation) error {
	if s.IsClosing() {
		return clienterr.End(clienterr.CloseNormal())
	}
	s.ws.RecordOperation()
	if op.Kind == natsproto.Connect {
		if s.connected {
			return clienterr.End(clienterr.CloseDenied(clienterr.ReasonConnectTwice))
		}
		return s.doConnect(op.Connect)
	}
	if op.Kind == natsproto.Pong && s.HandleAck() {
		return nil // a requested PONG is not rate-limited
	}
	if v := s.CountOperation(); v.Refused() {
		return clienterr.End(clienterr.CloseOverLimit(v))
	}
	switch op.Kind {
	case natsproto.Ping:
		// All earlier operations have taken effect, including SUBs at nats-server.
		s.Confirm(s.sendPong)
	case natsproto.Sub:
		if op.After != nil {
			s.doSubAfter(string(op.Subject), string(op.SID), op.After)
		} else {
			s.doSub(string(op.Subject), string(op.Queue), string(op.SID))
		}
	case natsproto.Unsub:
		s.doUnsub(string(op.SID), op.Max)
	case natsproto.Pub:
		return s.doPub(op)
	}
	return nil
}

func (s *Socket) sendPong() { s.send([]byte(natsproto.PongLine)) }

// sendOK sends +OK if the client is in verbose mode.
func (s *Socket) sendOK() {
	if s.verbose {
		s.send([]byte(natsproto.OKLine))
	}
}
