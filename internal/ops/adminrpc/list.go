package adminrpc

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// Conversations returns all conversations of owner, or of all users if owner is empty, ordered
// by ID. It follows pagination.
func (c Caller) Conversations(ctx context.Context, owner status.UserID) ([]directory.Conversation, error) {
	list := []directory.Conversation{}
	r := struct {
		Owner status.UserID         `json:"owner,omitempty"`
		After status.ConversationID `json:"after,omitempty"`
	}{Owner: owner}
	for {
		var page struct {
			Conversations []directory.Conversation
			More          bool
		}
		if err := c.Call(ctx, "conversation.list", r, &page); err != nil {
			return nil, err
		}
		list = append(list, page.Conversations...)
		if !page.More || len(page.Conversations) == 0 {
			return list, nil
		}
		r.After = page.Conversations[len(page.Conversations)-1].ID
	}
}

// Sessions returns all sessions of user, or of all users if user is empty, ordered by ID, and
// the nodes that did not reply. It follows pagination.
func (c Caller) Sessions(ctx context.Context, user status.UserID) (list []session.Info, silent []string, err error) {
	list = []session.Info{}
	r := struct {
		User  status.UserID     `json:"user,omitempty"`
		After map[string]uint64 `json:"after,omitempty"`
	}{user, map[string]uint64{}}
	for {
		var page struct {
			Sessions []session.Info
			More     bool
			Silent   []string
		}
		if err := c.Call(ctx, "session.list", r, &page); err != nil {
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
