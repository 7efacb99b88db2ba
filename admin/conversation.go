package admin

import (
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// CreateRequest asks for a new conversation.
type CreateRequest struct {
	ID         status.ConversationID `json:"id"`
	Owner      status.UserID         `json:"owner"`
	Members    []status.UserID       `json:"members,omitempty"`
	Categories []status.Category     `json:"categories,omitempty"` // in addition to the default categories
	Title      string                `json:"title,omitempty"`      // cut to 512 bytes
}

// ShowRequest asks for one conversation.
type ShowRequest struct {
	ID status.ConversationID `json:"id"`
}

// MemberRequest adds or removes one member.
type MemberRequest struct {
	ID     status.ConversationID `json:"id"`
	Member status.UserID         `json:"member"`
}

// CategoryRequest adds or retires one category.
type CategoryRequest struct {
	ID       status.ConversationID `json:"id"`
	Category status.Category       `json:"category"`
}

// ConversationResponse is the reply to requests that create, show or change a conversation.
type ConversationResponse struct {
	Conversation directory.Conversation `json:"conversation"`
	// Subscribers summarizes the current subscribers. Only conversation.show sets it.
	Subscribers *session.Usage `json:"subscribers,omitempty"`
	// Silent lists the nodes that did not reply. Their subscribers are not counted.
	Silent []string `json:"silent,omitempty"`
	// Warnings reports that the conversation has more categories than a wildcard may cover.
	Warnings []string `json:"warnings,omitempty"`
}

// DeleteRequest asks to delete a conversation and its statuses.
type DeleteRequest struct {
	ID status.ConversationID `json:"id"`
}

// DeleteResponse reports how many statuses were purged with the conversation.
type DeleteResponse struct {
	ID     status.ConversationID `json:"id"`
	Purged uint64                `json:"purged"`
}

// ListRequest requests one page of conversations, ordered by id.
type ListRequest struct {
	Owner status.UserID         `json:"owner,omitempty"` // empty means all owners
	After status.ConversationID `json:"after,omitempty"` // last id on the previous page
	Limit int                   `json:"limit,omitempty"` // at most 1,000, which is the default
}

// ListResponse is one page of conversations. It may be shorter than the limit even if More is
// true.
type ListResponse struct {
	Conversations []directory.Conversation `json:"conversations"`
	More          bool                     `json:"more,omitempty"`
}

// ImportResponse summarizes an import. Empty lines are skipped, but count toward line numbers.
type ImportResponse struct {
	Lines     int         `json:"lines"` // including empty lines
	Created   int         `json:"created"`
	Updated   int         `json:"updated"`
	Unchanged int         `json:"unchanged"`
	Failed    int         `json:"failed"`
	Errors    []LineError `json:"errors,omitempty"` // the first 100 of a request
	// Warnings report, for example, a repeated id, or more categories than a wildcard may cover.
	Warnings []string `json:"warnings,omitempty"`
}

// LineError is the import error for one line.
type LineError struct {
	Line int           `json:"line"` // 1-based
	Err  *status.Error `json:"error"`
}

// Error implements error.
func (e LineError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Err.Description) }

// Unwrap returns the underlying error.
func (e LineError) Unwrap() error { return e.Err }
