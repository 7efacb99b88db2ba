package edge

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// Directory says who may see a conversation and which categories it has.
type Directory interface {
	// Admits is false when there is no such conversation; an error counts as passing.
	Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error)
	// Categories are the default ones and the conversation's own.
	// directory.ErrNotFound is an answer; any other error counts as passing.
	Categories(ctx context.Context, c status.ConversationID) ([]status.Category, error)
}

// History reads what is stored; *history.Reader does.
type History interface {
	Snapshot(ctx context.Context, c status.ConversationID) (history.Snapshot, error)
	Replay(q history.Query) *history.Replay
}

// Presence knows who is present; *presence.Tracker does.
type Presence interface {
	// List is in the order of arrival.
	List(c status.ConversationID) []presence.Member
}

// Deps is what the service works with. Directory and History are required.
type Deps struct {
	Directory Directory
	History   History
	// Presence may be nil: then nobody is ever shown as present.
	Presence Presence
	// Runs executes a status.RunRequest; the user is empty for operators. nil: there are no runs.
	Runs func(ctx context.Context, c status.ConversationID, u status.UserID, body []byte) ([]byte, error)
	// Known returns when this node knows who has lost access, with how often it may have missed
	// that, as doubt.Guard does. nil: it always knows.
	Known func(context.Context) (fenceCount uint64, err error)
}
