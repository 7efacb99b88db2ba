package directory

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

// Question is what is asked of a team's own directory: may the user see the
// conversation, or, without a user, is there such a conversation.
type Query struct {
	Conversation status.ConversationID
	User         status.UserID
}

// Answer is what the directory says to a Question.
type Reply struct {
	OK bool
	// Categories are the conversation's own; only without a user, and when Yes.
	Categories []status.Category
	// TTL is how long the answer may be believed. Zero: the directory does not say.
	TTL time.Duration
}
