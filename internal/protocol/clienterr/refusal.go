package clienterr

import (
	"fmt"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

// Refusal describes why a SUB or PUB was rejected. The zero value means that it was allowed.
type Refusal struct {
	Metric metrics.Refusal // label under which it is counted
	Limit  limit.Name      // the limit that was hit, if any
	Reason string          // message for the client, sent after the colon; may be empty

	RetryAfter int // seconds until a retry may succeed; 0 if waiting does not help
}

// IsRefused reports whether r is a refusal, as opposed to the zero value.
func (r Refusal) IsRefused() bool { return r.Metric != "" }

// IsTransient reports whether no decision could be made, so that a retry may succeed shortly.
func (r Refusal) IsTransient() bool { return r.Reason == ReasonUnavailable }

// OrPermissionDenied returns r if it is a refusal, and otherwise a refusal for a subject that
// the grant does not cover.
func (r Refusal) OrPermissionDenied() Refusal {
	if r.IsRefused() {
		return r
	}
	return Refusal{Metric: metrics.RefusalPermission}
}

// WithDefaultReason returns r with a generic reason if it is a permission refusal without one.
// It is for clients that are not shown the rejected subject.
func (r Refusal) WithDefaultReason() Refusal {
	if r.Metric == metrics.RefusalPermission && r.Reason == "" {
		r.Reason = reasonNotGranted
	}
	return r
}

// GrantFull returns the refusal for a grant that already covers the maximum number of
// conversations.
func GrantFull(maximum int) Refusal {
	return Refusal{Metric: metrics.RefusalConversations, Reason: reasonTooManyConversations(maximum)}
}

// TooManyGroups returns the refusal for a user who has created the maximum number of queue
// groups in a conversation.
func TooManyGroups(maximum int) Refusal {
	return Refusal{Metric: metrics.Refusal(limit.Subscriptions), Limit: limit.Subscriptions, Reason: reasonTooManyGroups(maximum)}
}

// TooManyFeeds returns the refusal for a connection that already has the maximum number of
// latest feeds.
func TooManyFeeds(maximum int) Refusal {
	reason := fmt.Sprintf("this connection has %d subscriptions to the latest feed, the most allowed: unsubscribe from one first", maximum)
	return Refusal{Metric: metrics.Refusal(limit.Subscriptions), Limit: limit.Subscriptions, Reason: reason}
}

// LostAccess returns the refusal that ends a subscription when its user loses access to the
// conversation. c is empty for a subscription outside conversations.
func LostAccess(c status.ConversationID) Refusal {
	if c == "" {
		return Refusal{Metric: metrics.RefusalPermission, Reason: ReasonLostAccess(c)}
	}
	return Refusal{Metric: metrics.RefusalConversation, Reason: ReasonLostAccess(c)}
}
