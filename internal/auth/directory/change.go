package directory

import "github.com/statuswire/statuswire/status"

// Change tells what may be otherwise from now on: one conversation, all
// conversations of a user, or, when both are empty, everything, as after a time in
// which changes were not heard. Ask the directory what holds now: it shows the
// change, or a later one, already.
type Change struct {
	Conversation status.ConversationID
	User         status.UserID
}

// Everything is true when the change does not say what it is about.
func (c Change) Everything() bool { return c.Conversation == "" && c.User == "" }

// Heard receives the changes that a source detects. It is safe for concurrent use.
type ChangeListener interface {
	// Hearing says whether changes are told from now on. When they begin to be, a change
	// of everything follows: some may have been missed.
	SetWatching(watching bool)
	// Changed tells one.
	Changed(Change)
}
