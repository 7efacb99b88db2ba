// Package adminclient asks the admin service, as the command line does.
package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/directory"
	"github.com/statuswire/statuswire/internal/fleet"
	"github.com/statuswire/statuswire/internal/session"
	"github.com/statuswire/statuswire/status"
)

// clientTimeout bounds a request whose context has no deadline. It is above the
// longest time that the service allows itself.
const clientTimeout = 90 * time.Second

// Client asks the admin service. Safe for concurrent use. What the service
// refuses is a *status.Error: compare with errors.Is and the variables of package
// admin. Nobody there is ErrNoService.
type Client struct {
	nc   *nats.Conn
	name string
}

// New returns a client on a connection with the key of that name: a named one,
// or admin.OperatorName for the operator's of DIR/keys. The connection stays the caller's.
func New(nc *nats.Conn, name string) *Client { return &Client{nc, name} }

// Create makes a conversation.
func (c *Client) Create(ctx context.Context, r admin.CreateRequest) (directory.Conversation, error) {
	return c.one(ctx, "conversation.create", r)
}

// Show returns a conversation.
func (c *Client) Show(ctx context.Context, id status.ConversationID) (directory.Conversation, error) {
	return c.one(ctx, "conversation.show", admin.ShowRequest{ID: id})
}

// Subscribers returns a conversation and who listens in it; nil when the node that
// answers has no gateway.
func (c *Client) Subscribers(ctx context.Context, id status.ConversationID) (admin.ConversationResponse, error) {
	var answer admin.ConversationResponse
	err := c.ask(ctx, "conversation.show", admin.ShowRequest{ID: id}, &answer)
	return answer, err
}

// Nodes returns all nodes that are known, the silent ones too, by name.
func (c *Client) Nodes(ctx context.Context) ([]fleet.Member, error) {
	var answer admin.NodesResponse
	err := c.ask(ctx, "node.list", struct{}{}, &answer)
	return answer.Nodes, err
}

// AddCategory gives the conversation a category of its own. Doing it twice is fine.
func (c *Client) AddCategory(ctx context.Context, id status.ConversationID, name status.Category) (directory.Conversation, error) {
	return c.one(ctx, "category.add", admin.CategoryRequest{ID: id, Category: name})
}

// RetireCategory takes a category of its own from the conversation. Doing it
// twice is fine.
func (c *Client) RetireCategory(ctx context.Context, id status.ConversationID, name status.Category) (directory.Conversation, error) {
	return c.one(ctx, "category.retire", admin.CategoryRequest{ID: id, Category: name})
}

// Sessions returns the sessions of the user on all nodes, "" for everybody's, by id; and
// the nodes that did not answer. It asks for as many pages as there are.
func (c *Client) Sessions(ctx context.Context, user status.UserID) (list []session.Info, silent []string, err error) {
	list = []session.Info{}
	r := admin.SessionsRequest{User: user, After: map[string]uint64{}}
	for {
		var page admin.SessionsResponse
		if err := c.ask(ctx, "session.list", r, &page); err != nil {
			return nil, nil, err
		}
		list, silent = append(list, page.Sessions...), append(silent, page.Silent...)
		for _, s := range page.Sessions {
			r.After[s.ID.Node] = max(r.After[s.ID.Node], s.ID.Number)
		}
		if !page.More || len(page.Sessions) == 0 {
			break
		}
	}
	slices.SortStableFunc(list, func(a, b session.Info) int {
		return cmp.Or(strings.Compare(a.ID.Node, b.ID.Node), cmp.Compare(a.ID.Number, b.ID.Number))
	})
	slices.Sort(silent)
	return list, slices.Compact(silent), nil
}

// Kick ends the sessions of the user on all nodes that answer.
func (c *Client) Kick(ctx context.Context, user status.UserID, reason string) (admin.KickResponse, error) {
	var answer admin.KickResponse
	err := c.ask(ctx, "session.kick", admin.KickRequest{User: user, Reason: reason}, &answer)
	return answer, err
}

// Why explains what would be decided now.
func (c *Client) Why(ctx context.Context, q session.Question) (session.Explanation, error) {
	var answer session.Explanation
	err := c.ask(ctx, "why", q, &answer)
	return answer, err
}

// CreateKey makes a named key of a public key. Doing it twice is fine.
func (c *Client) CreateKey(ctx context.Context, r admin.CreateKeyRequest) (admin.KeyInfo, error) {
	var answer admin.KeyResponse
	err := c.ask(ctx, "key.create", r, &answer)
	return answer.Key, err
}

// EndKey ends a named key: its connections are closed, on all nodes.
func (c *Client) EndKey(ctx context.Context, name string) (admin.KeyInfo, error) {
	var answer admin.KeyResponse
	err := c.ask(ctx, "key.end", admin.EndKeyRequest{Name: name}, &answer)
	return answer.Key, err
}

// Keys returns all keys, those of DIR/keys first. It asks for as many pages as
// there are.
func (c *Client) Keys(ctx context.Context) ([]admin.KeyInfo, error) {
	list := []admin.KeyInfo{}
	r := admin.KeysRequest{}
	for {
		var page admin.KeysResponse
		if err := c.ask(ctx, "key.list", r, &page); err != nil {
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
	return c.one(ctx, "conversation.add", admin.MemberRequest{ID: id, Member: member})
}

// Remove ends that the user is a member. Doing it twice is fine.
func (c *Client) Remove(ctx context.Context, id status.ConversationID, member status.UserID) (directory.Conversation, error) {
	return c.one(ctx, "conversation.remove", admin.MemberRequest{ID: id, Member: member})
}

// Delete removes a conversation and its statuses, and returns how many those were.
func (c *Client) Delete(ctx context.Context, id status.ConversationID) (purged uint64, err error) {
	var answer admin.DeleteResponse
	err = c.ask(ctx, "conversation.delete", admin.DeleteRequest{ID: id}, &answer)
	return answer.Purged, err
}

// List returns the conversations of owner by id; all of them when owner is
// empty. It asks for as many pages as there are.
func (c *Client) List(ctx context.Context, owner status.UserID) ([]directory.Conversation, error) {
	list := []directory.Conversation{}
	r := admin.ListRequest{Owner: owner}
	for {
		var page admin.ListResponse
		if err := c.ask(ctx, "conversation.list", r, &page); err != nil {
			return nil, err
		}
		list = append(list, page.Conversations...)
		if !page.More || len(page.Conversations) == 0 {
			return list, nil
		}
		r.After = page.Conversations[len(page.Conversations)-1].ID
	}
}

func (c *Client) one(ctx context.Context, subject string, request any) (directory.Conversation, error) {
	var answer admin.ConversationResponse
	err := c.ask(ctx, subject, request, &answer)
	return answer.Conversation, err
}

func (c *Client) ask(ctx context.Context, subject string, request, answer any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return c.send(ctx, subject, body, answer)
}

// send asks admin.<subject>.<name>.
func (c *Client) send(ctx context.Context, subject string, body []byte, answer any) error {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, clientTimeout)
		defer cancel()
	}
	m, err := c.nc.RequestWithContext(ctx, "admin."+subject+"."+c.name, body)
	if errors.Is(err, nats.ErrNoResponders) {
		return ErrNoService
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return unanswered(subject, err)
	}
	if err != nil {
		return fmt.Errorf("admin.%s: %w", subject, err)
	}
	if code := m.Header.Get(micro.ErrorCodeHeader); code != "" {
		return refusal(code, m)
	}
	if err := json.Unmarshal(m.Data, answer); err != nil {
		return fmt.Errorf("admin.%s: the answer is not understood: %w", subject, err)
	}
	return nil
}

// unanswered says what to do when the time for an answer is over. A verb that is not known
// to read only counts as a change.
func unanswered(subject string, err error) error {
	switch subject[strings.LastIndex(subject, ".")+1:] {
	case "list", "show", "why":
		return fmt.Errorf("admin.%s: no answer came in time: ask again (%w)", subject, err)
	}
	return fmt.Errorf("admin.%s: no answer came in time, but it may have been done: look before you ask again (%w)", subject, err)
}

// ErrNoService is what Client returns when nobody answers.
var ErrNoService = errors.New("the admin service does not answer: is the server running, and is this its operator's key?")

// refusal is the error of an answer; the headers must do when there is no body.
func refusal(code string, m *nats.Msg) *status.Error {
	var body struct {
		Error *status.Error `json:"error"`
	}
	if json.Unmarshal(m.Data, &body) == nil && body.Error != nil {
		return body.Error
	}
	n, err := strconv.Atoi(code)
	if err != nil {
		n = admin.ErrInternal.Code
	}
	return &status.Error{Code: n, ErrCode: admin.ErrInternal.ErrCode, Description: m.Header.Get(micro.ErrorHeader)}
}
