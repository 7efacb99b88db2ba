package natsws

import (
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// doPub handles PUB and HPUB. A browser publishes nothing but requests.
func (s *Socket) doPub(op *natsproto.Operation) error {
	subject, reply := string(op.Subject), string(op.Reply)
	if s.pedantic && !natsproto.IsLiteral(subject) {
		s.sendErr(clienterr.InvalidSubjectText())
	}
	if r := s.MayPublish(subject); r.Is() {
		s.refusePub(subject, r)
		return nil
	}
	if maxSize := s.Grant().MaxPayloadBytes; maxSize >= 0 && len(op.Payload) > maxSize && subject != status.GatewayToken {
		return clienterr.End(clienterr.CloseTooLarge(natsproto.ErrPayloadTooLarge, maxSize))
	}
	body := append([]byte(nil), op.Payload[op.HeaderBytes:]...)
	s.sendOK()
	switch subject {
	case status.GatewayToken:
		s.handleTokenRefresh(reply, string(body))
	case status.GatewaySubscriptions:
		s.listSubscriptions(reply)
	case status.GatewayOptions:
		s.setOptions(reply, body)
	default:
		s.forwardRequest(subject, reply, body)
	}
	return nil
}

// ask forwards a request to the edge. The browser's headers stay behind: the edge has no
// use for them.
func (s *Socket) forwardRequest(subject, reply string, body []byte) {
	if r := s.CheckRequestLimit(); r.Is() {
		s.refusePub(subject, r)
		return
	}
	var to relay.Receiver
	if reply != "" {
		to = &inboxReply{socket: s, subject: subject, reply: reply}
	}
	if err := s.Forward(subject, body, to); err != nil {
		s.refusePub(subject, clienterr.Refusal{Why: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable})
	}
}

// inboxAnswer brings an answer to the browser's own inbox: of statuses those that the
// browser might subscribe to. A login decision of somebody's own may grant single
// categories, of which the edge knows nothing.
type inboxReply struct {
	socket   *Socket
	subject  string // edge.<c>.<verb>
	reply    string // the browser's reply subject
	count    int    // parts that were let through
	filtered bool   // others were not
}

func (a *inboxReply) OnPart(header nats.Header, body []byte) {
	if g := a.socket.Grant(); g == nil || !g.CanSubscribe(header.Get(status.HeaderSubject), "") {
		a.filtered = true
		return
	}
	a.count++
	a.socket.deliverToInbox(a.reply, header, body)
}

func (a *inboxReply) OnLast(header nats.Header, body []byte) {
	if a.filtered && header.Get(status.HeaderCount) != "" {
		header.Set(status.HeaderCount, strconv.Itoa(a.count))
	}
	switch c, _ := status.ConversationOf(a.subject); {
	case relay.IsNoResponders(header):
		if !a.socket.noResponders {
			return
		}
	case a.subject == status.EdgeSubject(c, status.EdgeJoin):
		g := a.socket.Grant()
		header, body = relay.FilterJoinReply(g, c, header, body)
	}
	a.socket.deliverToInbox(a.reply, header, body)
}

// NoAnswer leaves it to the browser's own patience.
func (*inboxReply) OnTimeout() {}

// mostCopies is how many subscriptions of a socket get the same answer. Of 64 that all
// matched, one request of 30 bytes had 16 MB sent.
const maxReplyCopies = 4

// inbox delivers an answer to those of the socket's own inbox subscriptions
// that match, and says how many bytes it took. It goes nowhere else.
func (s *Socket) deliverToInbox(subject string, header nats.Header, body []byte) (bytes int) {
	var block []byte
	if s.variant&variantHeaders != 0 && len(header) > 0 {
		block = appendHeaderBlock(nil, header)
	}
	subs := s.Inboxes(subject)
	for _, sub := range subs[:min(len(subs), maxReplyCopies)] {
		m := natsproto.Msg{Subject: subject, SID: sub.SID(), Header: block, Payload: body}
		bytes += natsproto.MsgBytes(m) // before compression, which costs time too
		frame := s.unsharedFrame(m)
		if s.Outbox().Deliver(sub.Tally(), frame, false) {
			sub.Drop()
		}
	}
	return bytes
}

// answer is inbox for what the socket answers itself. The edge sees to it that its answers
// to a user are no more than a share; here the socket handles nothing until these are.
func (s *Socket) sendReply(subject string, body []byte) {
	wait := s.endpoint.replyBudget.Spend(time.Now(), s.Grant().User, s.deliverToInbox(subject, nil, body))
	if wait > 0 {
		pause.For(s.Context().Done(), wait)
	}
}
