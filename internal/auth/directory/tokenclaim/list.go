package tokenclaim

import (
	"context"
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// Stored returns the conversations that have a status or a run.
type Stored func(context.Context) (map[status.ConversationID]struct{}, error)

// Page returns up to limit of the conversations that have a status or a run, by id, after the given one.
// It refuses to select by user.
func (d *Directory) Page(ctx context.Context, user status.UserID, after status.ConversationID, limit int) ([]directory.Conversation, error) {
	if user != "" {
		return nil, status.ErrBadRequest.Withf("the conversations of a user are not stored, because the user's token lists them " +
			"(directory { kind: token }): list without an owner or a member")
	}
	stored, err := d.stored(ctx)
	if err != nil {
		return nil, status.ErrUnavailable.Withf("the conversations cannot be listed at the moment: %v", err)
	}
	list := []directory.Conversation{}
	for _, id := range slices.Sorted(maps.Keys(stored)) {
		if id > after && len(list) < limit {
			list = append(list, directory.Conversation{ID: id, Categories: d.custom})
		}
	}
	return list, nil
}
