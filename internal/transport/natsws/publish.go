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

// doPub handles PUB and HPUB. Clients may publish only requests.
func (s *Socket) doPub(op *natsproto.Operation) error {
	subject := string(op.Subject)
	reply := string(op.Reply)
	if s.pedantic && !natsproto.IsLiteral(subject) {
		s.sendErr(clienterr.InvalidSubjectText())
	}
	if r := s.MayPublish(subject); r.IsRefused() {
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
		if !s.setAway(reply, body) {
			s.listSubscriptions(reply)
		}
	case status.GatewayOptions:
		s.setOptions(reply, body)
	default:
		s.forwardRequest(subject, reply, body)
	}
	return nil
}

// forwardRequest forwards a request to the edge. The client's headers are dropped, because the
// edge does not use them.
func (s *Socket) forwardRequest(subject, reply string, body []byte) {
	if r := s.CheckRequestLimit(); r.IsRefused() {
		s.refusePub(subject, r)
		return
	}
	var to relay.Receiver
	if reply != "" {
		to = &inboxReply{socket: s, subject: subject, reply: reply}
	}
	if s.keepsEpoch {
		body = withKeptEpoch(subject, body)
	}
	if err := s.Forward(subject, body, to); err != nil {
		s.refusePub(subject, clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable})
	}
}

// inboxReply delivers a reply to the client's inbox, omitting statuses that the client may not
// subscribe to. An external callout may grant individual categories, which the edge does not
// know about.
type inboxReply struct {
	socket   *Socket
	subject  string // edge.<c>.<verb>
	reply    string // the client's reply subject
	count    int    // statuses delivered
	filtered bool   // some statuses were omitted
}

func (r *inboxReply) OnPart(header nats.Header, body []byte) {
	if g := r.socket.Grant(); g == nil || !g.CanSubscribe(header.Get(status.HeaderSubject), "") {
		r.filtered = true
		return
	}
	r.count++
	r.socket.deliverToInbox(r.reply, header, body)
}

func (r *inboxReply) OnLast(header nats.Header, body []byte) {
	if r.filtered && header.Get(status.HeaderCount) != "" {
		header.Set(status.HeaderCount, strconv.Itoa(r.count))
	}
	switch c, _ := status.ConversationOf(r.subject); {
	case relay.IsNoResponders(header):
		if !r.socket.noResponders {
			return
		}
	case r.subject == status.EdgeSubject(c, status.EdgeJoin):
		g := r.socket.Grant()
		header, body = relay.FilterJoinReply(g, c, header, body)
	}
	r.socket.deliverToInbox(r.reply, header, body)
}

// OnTimeout does nothing; the client applies its own timeout.
func (*inboxReply) OnTimeout() {}

// maxReplyCopies limits how many of a socket's subscriptions get the same reply. With 64
// matching subscriptions, a 30-byte request could cause 16 MB of output.
const maxReplyCopies = 4

// deliverToInbox delivers a reply to this socket's matching inbox subscriptions only, and
// returns the number of bytes.
func (s *Socket) deliverToInbox(subject string, header nats.Header, body []byte) (bytes int) {
	var block []byte
	if s.variant&variantHeaders != 0 && len(header) > 0 {
		block = appendHeaderBlock(nil, header)
	}
	subs := s.Inboxes(subject)
	for _, sub := range subs[:min(len(subs), maxReplyCopies)] {
		m := natsproto.Msg{Subject: subject, SID: sub.SID(), Header: block, Payload: body}
		bytes += natsproto.MsgBytes(m) // uncompressed size, since compression costs time too
		frame := s.unsharedFrame(m)
		if s.Outbox().Deliver(sub.Tally(), frame, false) {
			sub.Drop()
		}
	}
	return bytes
}

// sendReply delivers a reply that the socket generates itself. The edge rate-limits its own
// replies per user; for these, the socket stops handling input while the user is over the byte
// budget.
func (s *Socket) sendReply(subject string, body []byte) {
	wait := s.endpoint.replyBudget.Spend(time.Now(), s.Grant().User, s.deliverToInbox(subject, nil, body))
	if wait > 0 {
		pause.For(s.Context().Done(), wait)
	}
}
