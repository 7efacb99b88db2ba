// Package adminclient is the Go client for package admin. The statuswire command uses it.
package adminclient

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/status"
)

// Client calls the admin service. It is safe for concurrent use. An error reply is a
// *status.Error: compare it with errors.Is and the variables of package admin. If no service
// replies, the error is ErrNoService.
type Client adminrpc.Handle

func (c *Client) caller() adminrpc.Caller { return (*adminrpc.Handle)(c).Caller() }

// New returns a client for a connection that is authenticated with the given key name: a named
// key, or admin.OperatorName for the built-in operator key. The caller closes the connection.
//
// If nc lacks the key's inbox prefix, the client uses that prefix by itself. The connection's error
// handler then gets one permission violation.
func New(nc *nats.Conn, name string) *Client {
	prefix := status.ReplyKey + "." + name
	if name == admin.OperatorName {
		prefix = status.InboxOperator
	}
	caller := adminrpc.Caller{Conn: nc, Name: name, Inbox: natsconn.NewInbox(nc, prefix)}
	return (*Client)(caller.Handle())
}

// Create creates a conversation.
func (c *Client) Create(ctx context.Context, r admin.CreateRequest) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.create", r)
}

// Show returns a conversation.
func (c *Client) Show(ctx context.Context, id status.ConversationID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.show", admin.ShowRequest{ID: id})
}

// Subscribers returns a conversation and its subscribers. The subscribers are nil if the
// replying node has no gateway.
func (c *Client) Subscribers(ctx context.Context, id status.ConversationID) (admin.ConversationResponse, error) {
	return adminrpc.Request[admin.ConversationResponse](ctx, c.caller(), "conversation.show", admin.ShowRequest{ID: id})
}

// Nodes returns all known nodes, including unreachable ones, ordered by name.
func (c *Client) Nodes(ctx context.Context) ([]clusteradmin.Member, error) {
	reply, err := adminrpc.Request[admin.NodesResponse](ctx, c.caller(), "node.list", struct{}{})
	return reply.Nodes, err
}

// AddCategory adds a custom category. It is idempotent.
func (c *Client) AddCategory(ctx context.Context, id status.ConversationID, name status.Category) (directory.Conversation, error) {
	return c.callConversation(ctx, "category.add", admin.CategoryRequest{ID: id, Category: name})
}

// RetireCategory removes a custom category. It is idempotent.
func (c *Client) RetireCategory(ctx context.Context, id status.ConversationID, name status.Category) (directory.Conversation, error) {
	return c.callConversation(ctx, "category.retire", admin.CategoryRequest{ID: id, Category: name})
}

// Kick closes the user's sessions on all nodes that reply.
func (c *Client) Kick(ctx context.Context, user status.UserID, reason string) (admin.KickResponse, error) {
	return adminrpc.Request[admin.KickResponse](ctx, c.caller(), "session.kick", admin.KickRequest{User: user, Reason: reason})
}

// Why explains the current access decision for q.
func (c *Client) Why(ctx context.Context, q session.Question) (session.Explanation, error) {
	return adminrpc.Request[session.Explanation](ctx, c.caller(), "why", q)
}

// CreateKey registers a public key as a named key. It is idempotent.
func (c *Client) CreateKey(ctx context.Context, r admin.CreateKeyRequest) (admin.KeyInfo, error) {
	reply, err := adminrpc.Request[admin.KeyResponse](ctx, c.caller(), "key.create", r)
	return reply.Key, err
}

// CreateBearerKey creates a named key with a bearer token, which the server does not keep.
func (c *Client) CreateBearerKey(ctx context.Context, r admin.CreateKeyRequest) (admin.KeyTokenResponse, error) {
	r.Bearer = true
	return adminrpc.Request[admin.KeyTokenResponse](ctx, c.caller(), "key.create", r)
}

// RotateKey replaces the bearer token of a named or built-in key on all nodes.
func (c *Client) RotateKey(ctx context.Context, name string) (admin.KeyTokenResponse, error) {
	return adminrpc.Request[admin.KeyTokenResponse](ctx, c.caller(), "key.rotate", admin.RotateKeyRequest{Name: name})
}

// EndKey revokes a named key and closes its connections on all nodes.
func (c *Client) EndKey(ctx context.Context, name string) (admin.KeyInfo, error) {
	reply, err := adminrpc.Request[admin.KeyResponse](ctx, c.caller(), "key.end", admin.EndKeyRequest{Name: name})
	return reply.Key, err
}

// Keys returns all keys, built-in keys first. It fetches all pages.
func (c *Client) Keys(ctx context.Context) ([]admin.KeyInfo, error) {
	list := []admin.KeyInfo{}
	r := admin.KeysRequest{}
	for {
		var page admin.KeysResponse
		if err := c.caller().Call(ctx, "key.list", r, &page); err != nil {
			return nil, err
		}
		list = append(list, page.Keys...)
		if !page.More || len(page.Keys) == 0 {
			return list, nil
		}
		r.After = page.Keys[len(page.Keys)-1].Name
	}
}

// Add makes the user a member. It is idempotent.
func (c *Client) Add(ctx context.Context, id status.ConversationID, member status.UserID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.add", admin.MemberRequest{ID: id, Member: member})
}

// Remove removes a member. It is idempotent.
func (c *Client) Remove(ctx context.Context, id status.ConversationID, member status.UserID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.remove", admin.MemberRequest{ID: id, Member: member})
}

// Delete removes a conversation and its statuses, and returns the number of purged statuses.
func (c *Client) Delete(ctx context.Context, id status.ConversationID) (purged uint64, err error) {
	reply, err := adminrpc.Request[admin.DeleteResponse](ctx, c.caller(), "conversation.delete", admin.DeleteRequest{ID: id})
	return reply.Purged, err
}

func (c *Client) callConversation(ctx context.Context, subject string, request any) (directory.Conversation, error) {
	reply, err := adminrpc.Request[admin.ConversationResponse](ctx, c.caller(), subject, request)
	return reply.Conversation, err
}

// ErrNoService is returned by Client when the admin service does not reply.
var ErrNoService = adminrpc.ErrNoService
