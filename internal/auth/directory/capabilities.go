package directory

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/status"
)

// The public packages cannot add methods to their interfaces, so they ask a directory for those
// below. Each implementation declares what it offers, for the compiler to check.

// CategoryFinder finds a category that another node has added a moment ago.
type CategoryFinder interface {
	// MayFindCategory reports whether FindCategory could find a category that is not in memory.
	MayFindCategory(status.ConversationID, status.Category) bool
	// FindCategory may wait for another node. If it reports true, Categories returns the category
	// from then on.
	FindCategory(context.Context, status.ConversationID, status.Category) bool
}

// ReuseGuard calls purge before it gives a deleted conversation's id to a new one.
type ReuseGuard interface {
	BeforeReuse(purge func(context.Context, status.ConversationID) error)
}

// DelayedReuse cannot give access to an id at once after its deletion.
type DelayedReuse interface {
	// ReusableAt returns the time from which it can.
	ReusableAt(status.ConversationID) time.Time
}

// Searcher can list all of its conversations.
type Searcher interface {
	Search(ctx context.Context, s Search, after status.ConversationID, limit int) ([]Conversation, error)
}

// Limiter admits some users to only a part of a conversation.
type Limiter interface {
	// LimitsOf returns zero for a user who may see everything. Call it after Admits.
	LimitsOf(status.UserID) Limits
}

// Limits is the part of a conversation that a read-only link shows.
type Limits struct {
	Categories []status.Category // empty means all
	Run        string            // this run and its steps; empty means all runs and statuses
}
