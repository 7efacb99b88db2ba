package access

import (
	"context"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// Grow is asked for a grant that covers more, when the one held does not cover
// the subject. It returns the grant of then, and why that does not cover the
// subject's conversation if it does not.
type ExtendFunc func(g *session.Grant) (*session.Grant, clienterr.Refusal)

// Subscribe decides on a SUB: it returns a refusal, none when the grant covers the SUB, if need be
// after it has grown.
func Subscribe(g *session.Grant, subject, queue string, extend ExtendFunc) clienterr.Refusal {
	if queue == systemQueue {
		return clienterr.Refusal{Why: metrics.RefusalPermission}
	}
	if reason := invalidSubscriptionReason(subject, queue); reason != "" {
		return clienterr.Refusal{Why: metrics.RefusalPermission, Reason: reason}
	}
	if !g.CanSubscribe(subject, queue) {
		var r clienterr.Refusal
		if g, r = extend(g); !g.CanSubscribe(subject, queue) {
			return r.OrPermission()
		}
	}
	if session.IsLatest(subject) {
		if _, err := session.LatestCategories(subject); err != nil {
			return clienterr.Refusal{Why: metrics.RefusalPermission, Reason: clienterr.ReasonNoCategory}
		}
		return clienterr.Refusal{}
	}
	if _, ok := status.ConversationOf(subject); !ok && !isInbox(subject) || IsRequest(subject) {
		return clienterr.Refusal{Why: metrics.RefusalPermission, Reason: clienterr.ReasonNotServed}
	}
	return clienterr.Refusal{}
}

// Publish is Subscribe for a PUB: a browser publishes nothing but requests.
func Publish(g *session.Grant, subject string, extend ExtendFunc) clienterr.Refusal {
	if !canPublish(g, subject) {
		var r clienterr.Refusal
		if IsRequest(subject) {
			g, r = extend(g)
		}
		if !canPublish(g, subject) {
			return r.OrPermission()
		}
	}
	if subject != status.GatewayToken && subject != status.GatewaySubscriptions && subject != status.GatewayOptions && !IsRequest(subject) {
		return clienterr.Refusal{Why: metrics.RefusalPermission, Reason: clienterr.ReasonNotServed}
	}
	return clienterr.Refusal{}
}

// canPublish allows a request about runs, whose text may come from any category, only to a grant
// that can read all of the conversation's history.
func canPublish(g *session.Grant, subject string) bool {
	if c, ok := status.ConversationOf(subject); ok && subject == status.EdgeSubject(c, status.EdgeRun) {
		return g.ReceivesAll(c) && g.CanPublish(status.EdgeSubject(c, status.EdgeHistory))
	}
	return g.CanPublish(subject)
}

// MayJoin returns why the user's grant is not to grow by the conversation; none when it
// is. c is nil for a connection that is not there yet; free says that it would not count
// for the user.
func (a *Access) CheckJoin(ctx context.Context, id status.ConversationID, user status.UserID, c *Credential, exempt bool) clienterr.Refusal {
	if v := a.checkGrantChange(user); v.Refused() && !exempt {
		return clienterr.By(v) // and the directory is not asked
	}
	return a.checkAccess(ctx, id, user, c)
}

// AskToJoin is MayJoin for a browser that asks. A conversation that is not the user's
// counts as a change of the grant: the directory was asked for it, which may be a query.
func (a *Access) RequestJoin(ctx context.Context, b Client, id status.ConversationID, user status.UserID, c *Credential, exempt bool) clienterr.Refusal {
	r := a.CheckJoin(ctx, id, user, c, exempt)
	if r.Why == metrics.RefusalConversation {
		_ = a.countGrantChange(b, user) // refused it is already
	}
	return r
}

// admits is MayJoin for one who need not pay.
func (a *Access) checkAccess(ctx context.Context, id status.ConversationID, user status.UserID, c *Credential) clienterr.Refusal {
	admitted, err := a.deps.Directory.Admits(ctx, id, user)
	switch {
	case err != nil:
		a.opts.Logger.Warn("the directory is not responding", "error", err)
		return clienterr.Refusal{Why: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable}
	case !admitted:
		return clienterr.Refusal{Why: metrics.RefusalConversation, Reason: status.NotTheirs(string(id))}
	case c != nil && c.isFull():
		return clienterr.GrantFull(session.MaxConversations)
	}
	return clienterr.Refusal{}
}

// systemQueue is the queue group that nats-server keeps for itself.
const systemQueue = "_sys_"

// maxQueueBytes bounds the name of a queue group.
const maxQueueBytes = 128

// unusable says why nothing can come by the subscription, whoever asks; "" if
// it can. What passes is also short: the server ends the connection of the
// fan-out, which all browsers share, for a line beyond its own limit.
func invalidSubscriptionReason(subject, queue string) string {
	if len(queue) > maxQueueBytes {
		return clienterr.ReasonLongQueue
	}
	root, rest, _ := strings.Cut(subject, ".")
	_, last, more := strings.Cut(rest, ".")
	switch {
	case root == "presence" && more:
		return clienterr.ReasonNotServed
	case root != "status" || !more || last == "*" || last == ">":
		return ""
	}
	if _, err := status.ParseCategory(last); err != nil {
		return clienterr.ReasonNoCategory
	}
	return ""
}

// IsRequest is true for the subject of a request to the edge.
func IsRequest(subject string) bool { return strings.HasPrefix(subject, "edge.") }

func isInbox(subject string) bool { return strings.HasPrefix(subject, "_INBOX.") }
