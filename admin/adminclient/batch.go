package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// AddMembers adds all the members atomically. It is idempotent.
func (c *Client) AddMembers(ctx context.Context, id status.ConversationID, members ...status.UserID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.add", map[string]any{"id": id, "members": members})
}

// RemoveMembers removes all the members atomically. It is idempotent.
func (c *Client) RemoveMembers(ctx context.Context, id status.ConversationID, members ...status.UserID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.remove", map[string]any{"id": id, "members": members})
}

// AddCategories adds all the custom categories atomically. It is idempotent.
func (c *Client) AddCategories(ctx context.Context, id status.ConversationID, names ...status.Category) (directory.Conversation, error) {
	return c.callConversation(ctx, "category.add", map[string]any{"id": id, "categories": names})
}

// RetireCategories removes all the custom categories atomically. It is idempotent.
func (c *Client) RetireCategories(ctx context.Context, id status.ConversationID, names ...status.Category) (directory.Conversation, error) {
	return c.callConversation(ctx, "category.retire", map[string]any{"id": id, "categories": names})
}
