package access

import (
	"context"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// ExtendFunc tries to extend a grant that does not cover a subject. It returns the resulting
// grant and, if that still does not cover the subject's conversation, the reason.
type ExtendFunc func(g *session.Grant) (*session.Grant, clienterr.Refusal)

// Subscribe authorizes a SUB, extending the grant if necessary. It returns the zero value if
// the SUB is allowed.
func Subscribe(g *session.Grant, subject, queue string, extend ExtendFunc) clienterr.Refusal {
	if queue == systemQueue {
		return clienterr.Refusal{Metric: metrics.RefusalPermission}
	}
	if reason := invalidSubscriptionReason(subject, queue); reason != "" {
		return clienterr.Refusal{Metric: metrics.RefusalPermission, Reason: reason}
	}
	if !g.CanSubscribe(subject, queue) {
		var r clienterr.Refusal
		if g, r = extend(g); !g.CanSubscribe(subject, queue) {
			return r.OrPermissionDenied()
		}
	}
	if session.IsLatest(subject) {
		if _, err := session.LatestCategories(subject); err != nil {
			return clienterr.Refusal{Metric: metrics.RefusalPermission, Reason: clienterr.ReasonInvalidCategory}
		}
		return clienterr.Refusal{}
	}
	_, inConversation := status.ConversationOf(subject)
	served := (inConversation || isInbox(subject)) && !IsRequest(subject)
	if !served {
		return clienterr.Refusal{Metric: metrics.RefusalPermission, Reason: clienterr.ReasonNotServed}
	}
	return clienterr.Refusal{}
}

// Publish authorizes a PUB in the same way as Subscribe. Clients may publish only requests.
func Publish(g *session.Grant, subject string, extend ExtendFunc) clienterr.Refusal {
	if !CanPublish(g, subject) {
		var r clienterr.Refusal
		if IsRequest(subject) {
			g, r = extend(g)
		}
		if !CanPublish(g, subject) {
			return r.OrPermissionDenied()
		}
	}
	if subject != status.GatewayToken && subject != status.GatewaySubscriptions && subject != status.GatewayOptions && !IsRequest(subject) {
		return clienterr.Refusal{Metric: metrics.RefusalPermission, Reason: clienterr.ReasonNotServed}
	}
	return clienterr.Refusal{}
}

// CanPublish reports whether the grant allows publishing to subject. Run requests require
// access to the conversation's entire history, because a run's text may come from any category.
func CanPublish(g *session.Grant, subject string) bool {
	if c, ok := status.ConversationOf(subject); ok && subject == status.EdgeSubject(c, status.EdgeRun) {
		return g.ReceivesAll(c) && g.CanPublish(status.EdgeSubject(c, status.EdgeHistory))
	}
	return g.CanPublish(subject)
}

// CheckJoin reports why the user's grant may not be extended to the conversation, or returns
// the zero value if it may. c is nil if the client has not logged in yet; ctx then carries the
// token's claim. If exempt is set, the grant change limit does not apply.
func (a *Access) CheckJoin(ctx context.Context, id status.ConversationID, user status.UserID, c *Credential, exempt bool) clienterr.Refusal {
	if v := a.checkGrantChange(user); v.Refused() && !exempt {
		return clienterr.ByLimit(v) // skip the directory lookup
	}
	return a.checkAccess(ctx, id, user, c)
}

// RequestJoin is CheckJoin for a client's request. A denied conversation counts against the
// grant change limit, because the directory lookup may have cost a database query.
func (a *Access) RequestJoin(ctx context.Context, b Client, id status.ConversationID, user status.UserID, c *Credential, exempt bool) clienterr.Refusal {
	r := a.CheckJoin(ctx, id, user, c, exempt)
	if r.Metric == metrics.RefusalConversation {
		_ = a.countGrantChange(b, user) // the join is already rejected
	}
	return r
}

// checkAccess is CheckJoin without the grant change limit.
func (a *Access) checkAccess(ctx context.Context, id status.ConversationID, user status.UserID, c *Credential) clienterr.Refusal {
	if c != nil {
		ctx = c.WithClaim(ctx)
	}
	admitted, err := a.deps.Directory.Admits(ctx, id, user)
	switch {
	case err != nil:
		a.opts.Logger.Warn("the directory is not responding", "error", err)
		return clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable}
	case !admitted:
		return clienterr.Refusal{Metric: metrics.RefusalConversation, Reason: status.NotTheirs(string(id))}
	case c != nil && c.isFull():
		return clienterr.GrantFull(session.MaxConversations)
	}
	return clienterr.Refusal{}
}

// systemQueue is the queue group reserved by nats-server.
const systemQueue = "_sys_"

// maxQueueBytes is the maximum length of a queue group name.
const maxQueueBytes = 128

// invalidSubscriptionReason returns why a subscription can never receive messages, regardless
// of the user, or "" if it is valid. It also bounds the length: nats-server closes a connection
// that sends an overlong line, and all clients share the fan-out's connection.
func invalidSubscriptionReason(subject, queue string) string {
	if len(queue) > maxQueueBytes {
		return clienterr.ReasonQueueTooLong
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
		return clienterr.ReasonInvalidCategory
	}
	return ""
}

// IsRequest reports whether subject is a request to the edge service.
func IsRequest(subject string) bool { return strings.HasPrefix(subject, "edge.") }

func isInbox(subject string) bool { return strings.HasPrefix(subject, "_INBOX.") }
