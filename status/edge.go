package status

import (
	"fmt"
	"strings"
)

// Request subjects that the gateway serves itself and never forwards.
const (
	// GatewaySubscriptions lists the connection's own subscriptions.
	GatewaySubscriptions = "gateway.subscriptions"
	// GatewayToken takes a fresh token and renews the connection's grant without a reconnect.
	GatewayToken = "gateway.token"
	// GatewayOptions sets the priority filter and conflation of the connection's subscriptions.
	GatewayOptions = "gateway.options"
)

// EdgeVerbs returns the requests that the edge serves for a conversation, each on
// EdgeSubject(c, verb). A grant for a conversation covers all of them.
func EdgeVerbs() []string { return []string{EdgeJoin, EdgePresence, EdgeHistory} }

const (
	// EdgeJoin requests a conversation's categories, limits, present users and the last status of
	// each category.
	EdgeJoin = "join"
	// EdgePresence requests the users who are present.
	EdgePresence = "presence"
	// EdgeHistory requests stored statuses. The reply is one message per status, followed by a
	// final message with an empty payload.
	EdgeHistory = "history"
)

// edgeFlow is the verb in flow control subjects, and cannot be requested. The edge sets
// edge.<c>.flow.<token>.<node> as the reply subject of a message when it needs the gateway to
// signal that the client can take more.
const edgeFlow = "flow"

// EdgeFlowSubjects returns the wildcard for the flow control messages that a node's gateway
// sends to its edge.
func EdgeFlowSubjects(node string) string { return edgeRoot + ".*." + edgeFlow + ".*." + node }

// EdgeFlowGone is the flow control payload that cancels a reply because the client has left.
// An empty payload requests more data.
const EdgeFlowGone = "gone"

// EdgeFlowSubject returns the flow control subject of the reply that token identifies.
func EdgeFlowSubject(c ConversationID, token, node string) string {
	return EdgeSubject(c, edgeFlow) + "." + token + "." + node
}

// IsEdgeFlowSubject reports whether the subject is one of EdgeFlowSubjects.
func IsEdgeFlowSubject(subject string) bool {
	tokens := strings.Split(subject, ".")
	return len(tokens) == 5 && tokens[0] == edgeRoot && tokens[2] == edgeFlow
}

// Headers of the reply to EdgeHistory. Each status has the first three. The final message has
// the others and HeaderTruncated.
const (
	HeaderSequence  = "Nats-Sequence"   // stream sequence
	HeaderSubject   = "Nats-Subject"    // status.<c>.<cat>
	HeaderTimeStamp = "Nats-Time-Stamp" // when it was stored, RFC 3339

	HeaderCount     = "Status-Count"      // number of statuses in the reply
	HeaderNextAfter = "Status-Next-After" // the reply is complete up to this sequence: pass it as "after"
	HeaderEpoch     = "Status-Epoch"      // stream epoch of HeaderNextAfter: pass it as "epoch"
	HeaderMore      = "Status-More"       // "true" if the reply was cut short: request the rest right away
	HeaderOlder     = "Status-Older"      // "true" if "last" left out older statuses: request them with "before"
)

// Errors of edge requests. Temporary failures are ErrUnavailable and ErrOverloaded.
var (
	ErrBadRequest     = &Error{400, 20101, "request is invalid"}
	ErrNotTheirs      = &Error{404, 20102, "conversation is not found or not yours"}
	ErrAheadOfStream  = &Error{409, 20121, "position does not belong to the current stream"}
	ErrTooManyReplays = &Error{429, 20122, "too many history requests are in progress"}
	// ErrTooManyRequests means that one user has too many requests pending.
	ErrTooManyRequests = &Error{429, 20123, "too many requests are pending"}
)

// NotTheirs returns the error text for a conversation that does not exist or that the user may
// not access. It is the same for both, so that ids cannot be probed. An invalid id is
// truncated as by Quote.
func NotTheirs(conversation string) string {
	quoted := Quote(conversation)
	if _, err := ParseConversationID(conversation); err == nil {
		quoted = fmt.Sprintf("%q", conversation)
	}
	return fmt.Sprintf("conversation %s is not found or not yours", quoted)
}
