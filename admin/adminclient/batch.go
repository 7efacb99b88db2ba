package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// AddMembers adds all the members atomically. It is idempotent.
func (c *Client) AddMembers(ctx context.Context, id status.ConversationID, members ...status.UserID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.add", batch(id, "member", "members", members))
}

// RemoveMembers removes all the members atomically. It is idempotent.
func (c *Client) RemoveMembers(ctx context.Context, id status.ConversationID, members ...status.UserID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.remove", batch(id, "member", "members", members))
}

// AddCategories adds all the custom categories atomically. It is idempotent.
func (c *Client) AddCategories(ctx context.Context, id status.ConversationID, names ...status.Category) (directory.Conversation, error) {
	return c.callConversation(ctx, "category.add", batch(id, "category", "categories", names))
}

// RetireCategories removes all the custom categories atomically. It is idempotent.
func (c *Client) RetireCategories(ctx context.Context, id status.ConversationID, names ...status.Category) (directory.Conversation, error) {
	return c.callConversation(ctx, "category.retire", batch(id, "category", "categories", names))
}

// batch builds a request. A single value goes in the singular field, which older servers also
// accept.
func batch[T any](id status.ConversationID, singular, plural string, values []T) map[string]any {
	if len(values) == 1 {
		return map[string]any{"id": id, singular: values[0]}
	}
	return map[string]any{"id": id, plural: values}
}
