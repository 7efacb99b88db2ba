package natsws

import (
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// operate handles one operation; the next one waits until it returns. An error
// ends the socket.
func (s *Socket) dispatch(op *natsproto.Operation) error {
	if s.IsClosing() {
		return clienterr.End(clienterr.CloseDone())
	}
	s.ws.RecordOperation()
	if op.Kind == natsproto.Connect {
		if s.connected {
			return clienterr.End(clienterr.CloseDenied(clienterr.ReasonConnectTwice))
		}
		return s.doConnect(op.Connect)
	}
	if op.Kind == natsproto.Pong && s.HandleAck() {
		return nil // we have asked for it
	}
	if v := s.CountOperation(); v.Refused() {
		return clienterr.End(clienterr.CloseOverLimit(v))
	}
	switch op.Kind {
	case natsproto.Ping:
		// All before it took effect, the interest of SUBs at the server included.
		s.send([]byte(natsproto.PongLine))
	case natsproto.Sub:
		s.doSub(string(op.Subject), string(op.Queue), string(op.SID))
	case natsproto.Unsub:
		s.doUnsub(string(op.SID), op.Max)
	case natsproto.Pub:
		return s.doPub(op)
	}
	return nil
}

// ok confirms an operation to a client that asked for it.
func (s *Socket) sendOK() {
	if s.verbose {
		s.send([]byte(natsproto.OKLine))
	}
}
