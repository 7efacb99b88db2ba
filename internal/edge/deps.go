package edge

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// Directory reports who may see a conversation and which categories it has.
type Directory interface {
	// Admits reports whether the user may see the conversation. It returns false if the
	// conversation does not exist. Errors are treated as transient.
	Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error)
	// Categories returns the default and custom categories of the conversation. An unknown id
	// yields directory.ErrNotFound; any other error is treated as transient.
	Categories(ctx context.Context, c status.ConversationID) ([]status.Category, error)
}

// History reads stored statuses. *history.Reader implements it.
type History interface {
	Starts() *streampos.Starts
	Snapshot(ctx context.Context, c status.ConversationID) (history.Snapshot, error)
	Replay(q history.Query) *history.Replay
}

// Presence lists the users present in a conversation. *presence.Tracker implements it.
type Presence interface {
	// List returns the members in order of arrival.
	List(c status.ConversationID) []presence.Member
}

// Deps holds the service's dependencies. Directory and History are required.
type Deps struct {
	Directory Directory
	History   History
	// IsDirectoryExternal means that access may end without a report. It is then checked again before each
	// reply, because a read can wait for longer than a check is valid.
	IsDirectoryExternal bool
	// Presence is optional. If it is nil, all member lists are empty.
	Presence Presence
	// Runs executes a status.RunRequest. The user is empty for operators. If Runs is nil, runs
	// are disabled.
	Runs func(ctx context.Context, c status.ConversationID, u status.UserID, body []byte) ([]byte, error)
	// RunScope returns the scope of a link that is limited to one run. If it is nil, the scope lists no steps.
	RunScope func(ctx context.Context, c status.ConversationID, run string) (*runscope.Scope, error)
	// Identify returns the user of a token that a client of nats-server's own WebSocket listener
	// sent with a run request. Its error is a *status.Error. If Identify is nil, such a request
	// can only read.
	Identify func(ctx context.Context, token string) (status.UserID, error)
	// ClaimOf returns the conversations that such a token lists. If it is nil, tokens list none.
	ClaimOf func(ctx context.Context, token string) credential.Conversations
	// LastDeletion returns the stream's last sequence and the time at a conversation's last deletion, or
	// zeros. Replies report it. It may be nil.
	LastDeletion func(status.ConversationID) (sequence uint64, at time.Time)
	// Known blocks until this node's access data is up to date. It returns the number of times
	// the node has been fenced, that is, may have missed a loss of access. If Known is nil, the
	// data is always considered up to date.
	Known func(context.Context) (fenceCount uint64, err error)
}

// lastDeletion returns the result of LastDeletion as a cutoff.
func (d *Deps) lastDeletion(c status.ConversationID) (limit cutoff.Cutoff) {
	if d.LastDeletion != nil {
		limit.Statuses, limit.Time = d.LastDeletion(c)
	}
	return limit
}
