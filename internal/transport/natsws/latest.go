package natsws

import (
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
)

// latestSink is a subscription to a latest feed.
type latestSink struct {
	clientconn.Subscription
	socket *Socket
}

// subscribeLatest handles a SUB of latest.<user>.
func (s *Socket) subscribeLatest(subject, queue, sid string) {
	to := &latestSink{socket: s}
	to.Init(&s.Session, subject, queue, sid)
	switch feed, r := s.SubscribeLatest(&to.Subscription, to); {
	case r.IsTransient(): // clients repeat a SUB only after a reconnect
		s.Close(clienterr.CloseTransient(r.Reason))
	case r.IsRefused():
		s.refuseSub(subject, queue, r)
	default:
		s.sendOK()
		feed.Start()
	}
}

var _ latest.RunViewer = (*latestSink)(nil)

// Send implements latest.Sink.
func (l *latestSink) Send(e latest.Event) {
	frame := l.socket.unsharedFrame(natsproto.Msg{Subject: l.Subject(), SID: l.SID(), Payload: e.JSON})
	if l.Outbox().Deliver(l.Tally(), frame, false) {
		l.Drop()
	}
}
