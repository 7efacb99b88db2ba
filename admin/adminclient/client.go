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
	"github.com/statuswire/statuswire/status"
)

// Client asks the admin service. Safe for concurrent use. What the service
// refuses is a *status.Error: compare with errors.Is and the variables of package
// admin. Nobody there is ErrNoService.
type Client struct{ caller adminrpc.Caller }

// New returns a client on a connection with the key of that name: a named one,
// or admin.OperatorName for the operator's of DIR/keys. The connection stays the caller's.
func New(nc *nats.Conn, name string) *Client {
	return &Client{adminrpc.Caller{Conn: nc, Name: name}}
}

// NewRemote returns a client that uses the admin HTTP API, for the statuswire command.
func NewRemote(remote *adminrpc.Remote) *Client { return &Client{adminrpc.Caller{Remote: remote}} }

// Create makes a conversation.
func (c *Client) Create(ctx context.Context, r admin.CreateRequest) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.create", r)
}

// Show returns a conversation.
func (c *Client) Show(ctx context.Context, id status.ConversationID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.show", admin.ShowRequest{ID: id})
}

// Subscribers returns a conversation and who listens in it; nil when the node that
// answers has no gateway.
func (c *Client) Subscribers(ctx context.Context, id status.ConversationID) (admin.ConversationResponse, error) {
	return ask[admin.ConversationResponse](ctx, c, "conversation.show", admin.ShowRequest{ID: id})
}

// Nodes returns all nodes that are known, the silent ones too, by name.
func (c *Client) Nodes(ctx context.Context) ([]clusteradmin.Member, error) {
	reply, err := ask[admin.NodesResponse](ctx, c, "node.list", struct{}{})
	return reply.Nodes, err
}

// AddCategory gives the conversation a category of its own. Doing it twice is fine.
func (c *Client) AddCategory(ctx context.Context, id status.ConversationID, name status.Category) (directory.Conversation, error) {
	return c.callConversation(ctx, "category.add", admin.CategoryRequest{ID: id, Category: name})
}

// RetireCategory takes a category of its own from the conversation. Doing it
// twice is fine.
func (c *Client) RetireCategory(ctx context.Context, id status.ConversationID, name status.Category) (directory.Conversation, error) {
	return c.callConversation(ctx, "category.retire", admin.CategoryRequest{ID: id, Category: name})
}

// Sessions returns the sessions of the user on all nodes, "" for everybody's, by id; and
// the nodes that did not answer. It asks for as many pages as there are.
func (c *Client) Sessions(ctx context.Context, user status.UserID) (list []session.Info, silent []string, err error) {
	return c.caller.Sessions(ctx, user)
}

// Kick ends the sessions of the user on all nodes that answer.
func (c *Client) Kick(ctx context.Context, user status.UserID, reason string) (admin.KickResponse, error) {
	return ask[admin.KickResponse](ctx, c, "session.kick", admin.KickRequest{User: user, Reason: reason})
}

// Why explains what would be decided now.
func (c *Client) Why(ctx context.Context, q session.Question) (session.Explanation, error) {
	return ask[session.Explanation](ctx, c, "why", q)
}

// CreateKey makes a named key of a public key. Doing it twice is fine.
func (c *Client) CreateKey(ctx context.Context, r admin.CreateKeyRequest) (admin.KeyInfo, error) {
	reply, err := ask[admin.KeyResponse](ctx, c, "key.create", r)
	return reply.Key, err
}

// CreateBearerKey creates a named key with a bearer token, which the server does not keep.
func (c *Client) CreateBearerKey(ctx context.Context, r admin.CreateKeyRequest) (admin.KeyTokenResponse, error) {
	r.Bearer = true
	return ask[admin.KeyTokenResponse](ctx, c, "key.create", r)
}

// RotateKey replaces the bearer token of a named or built-in key on all nodes.
func (c *Client) RotateKey(ctx context.Context, name string) (admin.KeyTokenResponse, error) {
	return ask[admin.KeyTokenResponse](ctx, c, "key.rotate", admin.RotateKeyRequest{Name: name})
}

// EndKey ends a named key: its connections are closed, on all nodes.
func (c *Client) EndKey(ctx context.Context, name string) (admin.KeyInfo, error) {
	reply, err := ask[admin.KeyResponse](ctx, c, "key.end", admin.EndKeyRequest{Name: name})
	return reply.Key, err
}

// Keys returns all keys, those of DIR/keys first. It asks for as many pages as
// there are.
func (c *Client) Keys(ctx context.Context) ([]admin.KeyInfo, error) {
	list := []admin.KeyInfo{}
	r := admin.KeysRequest{}
	for {
		var page admin.KeysResponse
		if err := c.caller.Call(ctx, "key.list", r, &page); err != nil {
			return nil, err
		}
		list = append(list, page.Keys...)
		if !page.More || len(page.Keys) == 0 {
			return list, nil
		}
		r.After = page.Keys[len(page.Keys)-1].Name
	}
}

// Add makes the user a member. Doing it twice is fine.
func (c *Client) Add(ctx context.Context, id status.ConversationID, member status.UserID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.add", admin.MemberRequest{ID: id, Member: member})
}

// Remove ends that the user is a member. Doing it twice is fine.
func (c *Client) Remove(ctx context.Context, id status.ConversationID, member status.UserID) (directory.Conversation, error) {
	return c.callConversation(ctx, "conversation.remove", admin.MemberRequest{ID: id, Member: member})
}

// Delete removes a conversation and its statuses, and returns how many those were.
func (c *Client) Delete(ctx context.Context, id status.ConversationID) (purged uint64, err error) {
	reply, err := ask[admin.DeleteResponse](ctx, c, "conversation.delete", admin.DeleteRequest{ID: id})
	return reply.Purged, err
}

// List returns the conversations of owner by id; all of them when owner is
// empty. It asks for as many pages as there are.
func (c *Client) List(ctx context.Context, owner status.UserID) ([]directory.Conversation, error) {
	return c.caller.Conversations(ctx, owner)
}

func (c *Client) callConversation(ctx context.Context, subject string, request any) (directory.Conversation, error) {
	reply, err := ask[admin.ConversationResponse](ctx, c, subject, request)
	return reply.Conversation, err
}

func ask[A any](ctx context.Context, c *Client, subject string, request any) (reply A, err error) {
	err = c.caller.Call(ctx, subject, request, &reply)
	return reply, err
}

// ErrNoService is what Client returns when nobody answers.
var ErrNoService = adminrpc.ErrNoService
