package directory

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

// MadeUpID exists only in a directory that says so of every id. It parses as a UUID.
const MadeUpID = "ffffffffffffffffffffffffffffffff"

// Query is a lookup in an external directory. It asks whether the user may access the
// conversation or, if User is empty, whether the conversation exists.
type Query struct {
	Conversation status.ConversationID
	User         status.UserID
}

// Reply is the directory's response to a Query.
type Reply struct {
	OK bool
	// Categories lists the custom categories. It is set only if OK is true and the query has no
	// user.
	Categories []status.Category
	// TTL is how long the reply may be cached, or zero if the directory does not specify it.
	TTL time.Duration
}
