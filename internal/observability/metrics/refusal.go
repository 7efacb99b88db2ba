package metrics

import "github.com/statuswire/statuswire/internal/platform/limit"

// Refusal is the reason why a client operation was rejected. Its values are stable. The reason
// for a limit is the limit's name, as in Refusal(limit.Categories).
type Refusal string

// Reasons other than the limits of internal/platform/limit.
const (
	RefusalControlLine    Refusal = "control_line"    // a protocol line was too long
	RefusalPayload        Refusal = "payload"         // a payload was too large
	RefusalRequests       Refusal = "requests"        // too many pending requests
	RefusalConversations  Refusal = "conversations"   // a login had subscriptions in too many conversations
	RefusalOrigin         Refusal = "origin"          // the origin is not allowed
	RefusalToken          Refusal = "token"           // missing or invalid token
	RefusalSignature      Refusal = "signature"       // an access change without a valid signature from the directory backend
	RefusalConversation   Refusal = "conversation"    // unknown conversation, or the user has no access
	RefusalPermission     Refusal = "permission"      // unsupported subject, or outside the grant
	RefusalProtocol       Refusal = "protocol"        // NATS or WebSocket protocol violation
	RefusalConnectTimeout Refusal = "connect_timeout" // no CONNECT in time
	RefusalUnavailable    Refusal = "unavailable"     // an internal component did not reply
	RefusalStopping       Refusal = "stopping"        // the server is stopping
	RefusalOther          Refusal = "other"
)

// Refusals lists every reason.
func Refusals() []Refusal {
	var all []Refusal
	for _, s := range limit.Settings() {
		all = append(all, Refusal(s.Name))
	}
	return append(all,
		RefusalControlLine, RefusalPayload, RefusalRequests, RefusalConversations,
		RefusalOrigin, RefusalToken, RefusalSignature, RefusalConversation, RefusalPermission,
		RefusalProtocol, RefusalConnectTimeout, RefusalUnavailable, RefusalStopping, RefusalOther)
}
