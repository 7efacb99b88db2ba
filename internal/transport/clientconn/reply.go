package clientconn

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// grantedReply passes on a reply only while the grant allows its request. A history or a long poll can
// outlast the access with which it began, as when the client switches to a token with fewer conversations.
type grantedReply struct {
	relay.Receiver
	session *Session
	subject string
	isCut   bool // a part was withheld
}

func (r *grantedReply) isAllowed() bool {
	r.isCut = r.isCut || !access.CanPublish(r.session.Grant(), r.subject)
	return !r.isCut
}

// OnPart implements relay.Receiver.
func (r *grantedReply) OnPart(header nats.Header, body []byte) {
	if r.isAllowed() {
		r.Receiver.OnPart(header, body)
	}
}

// OnLast implements relay.Receiver.
func (r *grantedReply) OnLast(header nats.Header, body []byte) {
	if !r.isAllowed() {
		c, _ := status.ConversationOf(r.subject)
		header, body = relay.ErrorReply(status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(c))))
	}
	r.Receiver.OnLast(header, body)
}
