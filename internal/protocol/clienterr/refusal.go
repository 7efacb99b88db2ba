package clienterr

import (
	"fmt"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

// Refusal is why a SUB or a PUB was refused. The zero value refuses nothing.
type Refusal struct {
	Metric metrics.Refusal // as it is counted
	Limit  limit.Name      // the limit that was hit, "" for none
	Reason string          // what the browser is told behind the colon; "" for nothing

	RetryAfter int // seconds after which the same may pass; 0 when time alone does not help
}

// Is is true when something is refused.
func (r Refusal) IsRefused() bool { return r.Metric != "" }

// Passing is true when no decision was to be had: the same may pass in a moment.
func (r Refusal) IsTransient() bool { return r.Reason == ReasonUnavailable }

// OrPermission is r, or that the grant does not cover the subject.
func (r Refusal) OrPermissionDenied() Refusal {
	if r.IsRefused() {
		return r
	}
	return Refusal{Metric: metrics.RefusalPermission}
}

// InWords is r with a reason for those who do not see what it was about.
func (r Refusal) WithDefaultReason() Refusal {
	if r.Metric == metrics.RefusalPermission && r.Reason == "" {
		r.Reason = reasonNotGranted
	}
	return r
}

// GrantFull is a refusal of one more conversation than a grant may cover.
func GrantFull(maximum int) Refusal {
	return Refusal{Metric: metrics.RefusalConversations, Reason: reasonTooManyConversations(maximum)}
}

// ManyGroups is a refusal of one more queue group than a user may begin in a conversation.
func TooManyGroups(maximum int) Refusal {
	return Refusal{Metric: metrics.Refusal(limit.Subscriptions), Limit: limit.Subscriptions, Reason: reasonTooManyGroups(maximum)}
}

// ManyFeeds refuses one more latest feed than a connection may have.
func TooManyFeeds(maximum int) Refusal {
	reason := fmt.Sprintf("this connection has %d subscriptions to the latest feed, the most allowed: unsubscribe from one first", maximum)
	return Refusal{Metric: metrics.Refusal(limit.Subscriptions), Limit: limit.Subscriptions, Reason: reason}
}

// LostAccess is why a subscription ends when its user may not see the
// conversation any more.
// c is "" for a subscription outside conversations.
func LostAccess(c status.ConversationID) Refusal {
	if c == "" {
		return Refusal{Metric: metrics.RefusalPermission, Reason: ReasonLostAccess(c)}
	}
	return Refusal{Metric: metrics.RefusalConversation, Reason: ReasonLostAccess(c)}
}
