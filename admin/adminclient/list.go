package adminclient

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// List returns the conversations of owner, or all if owner is empty, ordered by id. It fetches
// all pages.
func (c *Client) List(ctx context.Context, owner status.UserID) ([]directory.Conversation, error) {
	list := []directory.Conversation{}
	r := admin.ListRequest{Owner: owner}
	for {
		var page admin.ListResponse
		if err := c.caller().Call(ctx, "conversation.list", r, &page); err != nil {
			return nil, err
		}
		list = append(list, page.Conversations...)
		if !page.More || len(page.Conversations) == 0 {
			return list, nil
		}
		r.After = page.Conversations[len(page.Conversations)-1].ID
	}
}

// Sessions returns the user's sessions on all nodes, ordered by id, and the nodes that did not
// reply. An empty user selects all sessions. It fetches all pages.
func (c *Client) Sessions(ctx context.Context, user status.UserID) (list []session.Info, silent []string, err error) {
	list = []session.Info{}
	r := admin.SessionsRequest{User: user, After: map[string]uint64{}}
	for {
		var page admin.SessionsResponse
		if err := c.caller().Call(ctx, "session.list", r, &page); err != nil {
			return nil, nil, err
		}
		list = append(list, page.Sessions...)
		silent = append(silent, page.Silent...)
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
