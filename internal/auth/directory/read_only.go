package directory

import (
	"context"

	"github.com/statuswire/statuswire/status"
)

// ReadOnly has the writes of admin.Directory, apart from Delete, for a directory that Statuswire does not
// store. Each returns Reason. Embed it.
type ReadOnly struct{ Reason error }

// Create returns Reason.
func (r ReadOnly) Create(context.Context, Conversation) error { return r.Reason }

// AddMember returns Reason.
func (r ReadOnly) AddMember(context.Context, status.ConversationID, ...status.UserID) (Conversation, error) {
	return Conversation{}, r.Reason
}

// RemoveMember returns Reason.
func (r ReadOnly) RemoveMember(context.Context, status.ConversationID, ...status.UserID) (Conversation, error) {
	return Conversation{}, r.Reason
}

// AddCategory returns Reason.
func (r ReadOnly) AddCategory(context.Context, status.ConversationID, ...status.Category) (Conversation, error) {
	return Conversation{}, r.Reason
}

// RetireCategory returns Reason.
func (r ReadOnly) RetireCategory(context.Context, status.ConversationID, ...status.Category) (Conversation, error) {
	return Conversation{}, r.Reason
}

// Import fails with Reason for each conversation.
func (r ReadOnly) Import(_ context.Context, list []Conversation) []Outcome {
	outcomes := make([]Outcome, len(list))
	for i := range outcomes {
		outcomes[i].Err = r.Reason
	}
	return outcomes
}

// WasDeleted returns false, because such a directory's Delete can be repeated.
func (ReadOnly) WasDeleted(context.Context, status.ConversationID) (bool, error) { return false, nil }

// MayFindCategory returns false, because no other node knows more than this one.
func (ReadOnly) MayFindCategory(status.ConversationID, status.Category) bool { return false }

// FindCategory returns false, as MayFindCategory does.
func (ReadOnly) FindCategory(context.Context, status.ConversationID, status.Category) bool {
	return false
}
