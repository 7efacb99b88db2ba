package directory

import "github.com/statuswire/statuswire/status"

// Change identifies what may have changed: one conversation, all conversations of a user or, if
// both fields are empty, everything (for example after notifications were missed). When a
// Change is delivered, lookups already reflect it or a later change.
type Change struct {
	Conversation status.ConversationID
	User         status.UserID
}

// Everything reports whether the change names neither a conversation nor a user, and so affects
// all of them.
func (c Change) Everything() bool { return c.Conversation == "" && c.User == "" }

// ChangeListener receives the changes that a source detects. It is safe for concurrent use.
type ChangeListener interface {
	// Changed reports a change.
	Changed(Change)
}
