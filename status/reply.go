package status

import (
	"slices"
	"strings"
)

// First tokens of the permitted reply subjects. Replies go nowhere else: JetStream and
// services reply to any subject that the requester names, and a reply on ingest.…, marks.… or
// $JS.API.… would be taken for a status, a checkpoint or an API request.
const (
	// ReplyDefault is the default inbox prefix of NATS clients. Services use it.
	ReplyDefault = "_INBOX"
	// ReplyKey is the prefix for named keys. Each key has its own second token: the key "indexer"
	// subscribes to _INBOX_key.indexer.>
	ReplyKey = "_INBOX_key"
	// ReplyGateway is the gateway's prefix.
	ReplyGateway = "_INBOX_gateway"
	// ReplyUser is the prefix for clients of nats-server's own WebSocket listener. Each user has
	// its own second token. Clients of the gateway have no inbox on the server.
	ReplyUser = "_INBOX_user"
	// ReplyImport is the prefix that the server generates for requests through a service import
	// from another account, such as operators' requests. Clients may not use it.
	ReplyImport = "_R_"
)

// Inbox prefixes of the keys in account OPS. Replies to ReplyImport are forwarded to them.
const (
	InboxOperator = "_INBOX_operator"
	InboxSystem   = "_INBOX_system"
)

// CanReply reports whether reply is a permitted reply subject: a literal subject of at least
// two tokens whose first token is one of roots. It does not allocate.
func CanReply(reply string, roots ...string) bool {
	root, rest, ok := strings.Cut(reply, ".")
	if !ok || !slices.Contains(roots, root) {
		return false
	}
	for {
		token, more, ok := strings.Cut(rest, ".")
		if token == "" || token == "*" || token == ">" || strings.ContainsAny(token, " \t\r\n") {
			return false
		}
		if !ok {
			return true
		}
		rest = more
	}
}
