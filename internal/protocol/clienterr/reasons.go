package clienterr

import (
	"cmp"
	"fmt"

	"github.com/statuswire/statuswire/status"
)

// ReasonRevoked is the message for a revoked token.
const ReasonRevoked = "token revoked: get a fresh one"

// ReasonRevokedWithoutTime is the message for a token that counts as revoked because it does not say when
// it was issued.
const ReasonRevokedWithoutTime = ReasonRevoked + " with the claim iat, because all tokens of this user without iat stay revoked"

// reasonBlocked is the message for any token of a blocked user.
const reasonBlocked = "user blocked: contact the operator of this service"

// ReasonBlocked returns the message for a blocked user, with the operator's text for that
// user, if there is one.
func ReasonBlocked(note string) string {
	if note == "" {
		return reasonBlocked
	}
	return reasonBlocked + " (" + note + ")"
}

// ReasonTokenTooLong returns the message for a token longer than maximum bytes.
func ReasonTokenTooLong(maximum int) string {
	return fmt.Sprintf("token too long: at most %d bytes are allowed", maximum)
}

// The following -ERR texts leave the connection open. They start with nats-server's wording,
// from which clients identify the subscription. A reason must never contain `Subscription to "`
// or `using queue "`.

// SubText returns the text of the -ERR that rejects a SUB. queue and reason may be empty.
func SubText(subject, queue, reason string) string {
	text := fmt.Sprintf("Permissions Violation for Subscription to %q", subject)
	if queue != "" {
		text += fmt.Sprintf(" using queue %q", queue)
	}
	return withReason(text, reason)
}

// PubText returns the text of the -ERR that rejects a PUB. reason may be empty.
func PubText(subject, reason string) string {
	return withReason(fmt.Sprintf("Permissions Violation for Publish to %q", subject), reason)
}

func withReason(text, reason string) string {
	return text + ": " + cmp.Or(reason, reasonSubjectNotGranted)
}

// ReasonLostAccess returns the message for a subscription in a conversation that the user may
// no longer see.
func ReasonLostAccess(c status.ConversationID) string {
	if c == "" {
		return reasonNotGranted
	}
	return fmt.Sprintf("your access to conversation %q has ended", c)
}

// Formats that replace the message of a limit in special cases; see ReasonLimited.
const (
	reasonDuplicates = "your connections have %d duplicate subscriptions, which is the limit: reuse an existing subscription"
	reasonWildcard   = "it covers %d more categories, and this connection has %d of %d: subscribe to single ones, or unsubscribe first"
)

// ReasonTooManyStreamCategories returns the message for an HTTP stream that requests too many
// categories.
func ReasonTooManyStreamCategories(maximum int) string {
	return fmt.Sprintf("a stream may have %d categories: name fewer in the parameter categories", maximum)
}

func reasonTooManyConversations(limit int) string {
	return fmt.Sprintf("this login has subscriptions or requests in %d conversations, which is its limit: unsubscribe from one first", limit)
}

func reasonTooManyGroups(limit int) string {
	return fmt.Sprintf("you have %d queue groups in this conversation, which is the limit: leave one first", limit)
}

// ReasonTooManyRequests returns the message for a connection with too many pending requests.
func ReasonTooManyRequests(limit int) string {
	return fmt.Sprintf("%d requests wait for an answer, which is the limit: wait for one first", limit)
}

// reasonSubjectNotGranted replaces an empty reason on a WebSocket.
const reasonSubjectNotGranted = "only status, presence and inbox subjects that the login grants are allowed"

// Reasons without parameters.
const (
	ReasonConnectFirst      = "CONNECT must come first"
	ReasonConnectTwice      = "a connection is authenticated once: open another one, or send a fresh token in a request to gateway.token"
	ReasonNoToken           = "no token: put your application's token into the connection's token option"
	ReasonTokenInvalidBytes = "token malformed: it has control characters, or bytes that are not UTF-8"
	ReasonInvalidCategory   = "this is no category: 1 to 32 of a-z, 0-9 and _, a letter first"
	ReasonNoBearer          = "no token: send your application's token in the header Authorization: Bearer, or in the configured cookie"
	reasonNotGranted        = "the login does not cover it"
	ReasonQueueTooLong      = "the name of the queue group is too long: at most 128 bytes"
	ReasonNotServed         = "only status, presence and inbox subjects are served here"
	ReasonUnavailable       = "the service is not available just now: try again"
	ReasonOtherUser         = "the fresh token is another user's: open another connection for that user"
	ReasonUpstreamFull      = "the server follows its maximum number of subjects: try again later"
	ReasonUpstreamFailed    = "statuses cannot be delivered just now: subscribe again"
)
