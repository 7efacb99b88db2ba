package admin

import (
	"context"
	"io"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/status"
)

// ErrNoService is returned by Client when the admin service does not reply.
//
// Deprecated: Use adminclient.ErrNoService, which is the same error.
var ErrNoService = adminrpc.ErrNoService

// Client calls the admin service with the operator's key. Safe for concurrent use. An error
// reply is a *status.Error: compare it with errors.Is and the variables of this package.
//
// Deprecated: Use adminclient.Client, which also supports named keys and reports the nodes
// that did not reply.
type Client struct{ caller adminrpc.Caller }

// NewClient returns a client on a connection with the operator's key, whatever its inbox
// prefix is. The caller closes the connection.
//
// Deprecated: Use adminclient.New.
func NewClient(nc *nats.Conn) *Client {
	return &Client{adminrpc.Caller{Conn: nc, Name: OperatorName, InboxPrefix: status.InboxOperator}}
}

// Create creates a conversation.
func (c *Client) Create(ctx context.Context, r CreateRequest) (directory.Conversation, error) {
	return c.conversation(ctx, "conversation.create", r)
}

// Show returns a conversation.
func (c *Client) Show(ctx context.Context, id status.ConversationID) (directory.Conversation, error) {
	return c.conversation(ctx, "conversation.show", ShowRequest{ID: id})
}

// Subscribers returns a conversation and its subscribers on the nodes that reply.
func (c *Client) Subscribers(ctx context.Context, id status.ConversationID) (directory.Conversation, *session.Usage, error) {
	reply, err := adminrpc.Request[ConversationResponse](ctx, c.caller, "conversation.show", ShowRequest{ID: id})
	return reply.Conversation, reply.Subscribers, err
}

// Add makes the user a member. It is idempotent.
func (c *Client) Add(ctx context.Context, id status.ConversationID, member status.UserID) (directory.Conversation, error) {
	return c.conversation(ctx, "conversation.add", MemberRequest{ID: id, Member: member})
}

// Remove removes a member. It is idempotent.
func (c *Client) Remove(ctx context.Context, id status.ConversationID, member status.UserID) (directory.Conversation, error) {
	return c.conversation(ctx, "conversation.remove", MemberRequest{ID: id, Member: member})
}

// AddCategory adds a custom category. It is idempotent.
func (c *Client) AddCategory(ctx context.Context, id status.ConversationID, name status.Category) (directory.Conversation, error) {
	return c.conversation(ctx, "category.add", CategoryRequest{ID: id, Category: name})
}

// RetireCategory removes a custom category. It is idempotent.
func (c *Client) RetireCategory(ctx context.Context, id status.ConversationID, name status.Category) (directory.Conversation, error) {
	return c.conversation(ctx, "category.retire", CategoryRequest{ID: id, Category: name})
}

// Delete removes a conversation and returns how many statuses were purged with it.
func (c *Client) Delete(ctx context.Context, id status.ConversationID) (purged uint64, err error) {
	reply, err := adminrpc.Request[DeleteResponse](ctx, c.caller, "conversation.delete", DeleteRequest{ID: id})
	return reply.Purged, err
}

// List returns the conversations of owner, or all if owner is empty, ordered by id.
func (c *Client) List(ctx context.Context, owner status.UserID) ([]directory.Conversation, error) {
	return c.caller.Conversations(ctx, owner)
}

// Import creates or updates the conversations in r, as adminclient.Client.Import does.
func (c *Client) Import(ctx context.Context, r io.Reader, progress func(ImportResponse)) (ImportResponse, error) {
	return adminrpc.Import(ctx, c.caller, r, progress)
}

// Sessions returns the sessions of the user, or all if user is empty, on the nodes that reply.
func (c *Client) Sessions(ctx context.Context, user status.UserID) ([]session.Info, error) {
	list, _, err := c.caller.Sessions(ctx, user)
	return list, err
}

// Kick ends the user's sessions on the nodes that reply, and returns how many there were.
func (c *Client) Kick(ctx context.Context, user status.UserID, reason string) (int, error) {
	reply, err := adminrpc.Request[KickResponse](ctx, c.caller, "session.kick", KickRequest{User: user, Reason: reason})
	return reply.Kicked, err
}

// Why explains the current access decision for q.
func (c *Client) Why(ctx context.Context, q session.Question) (session.Explanation, error) {
	return adminrpc.Request[session.Explanation](ctx, c.caller, "why", q)
}

func (c *Client) conversation(ctx context.Context, subject string, request any) (directory.Conversation, error) {
	reply, err := adminrpc.Request[ConversationResponse](ctx, c.caller, subject, request)
	return reply.Conversation, err
}
