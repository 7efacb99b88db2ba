package external

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// maxListedConversations limits how many of a user's conversations are fetched for a listing.
const maxListedConversations = 10_000

// Conversation returns the conversation's id and categories. The owner and members are known
// only to the external directory.
func (d *Directory) Conversation(ctx context.Context, id status.ConversationID) (directory.Conversation, error) {
	all, err := d.Categories(ctx, id)
	defaults := status.DefaultCategories()
	custom := slices.DeleteFunc(all, func(c status.Category) bool { return slices.Contains(defaults, c) })
	return directory.Conversation{ID: id, Categories: custom}, err
}

// Page returns a page of a user's conversations, in the order that the source returns them.
func (d *Directory) Page(ctx context.Context, user status.UserID, after status.ConversationID, limit int) ([]directory.Conversation, error) {
	if user == "" {
		return nil, status.ErrBadRequest.Withf("conversations are managed in an external directory (directory { kind: %s }): list them for one user at a time", d.kind)
	}
	ids, err := d.OfUser(ctx, user, maxListedConversations)
	if errors.Is(err, directory.ErrExternal) {
		return nil, status.ErrBadRequest.Withf("%v", err)
	}
	if err != nil {
		return nil, err
	}
	if after != "" {
		ids = ids[slices.Index(ids, after)+1:]
	}
	list := []directory.Conversation{}
	for _, id := range ids[:min(limit, len(ids))] {
		list = append(list, directory.Conversation{ID: id})
	}
	return list, nil
}

// Delete implements admin.Directory, so that the statuses of an externally deleted conversation
// can be purged. It fails if the conversation still exists in the external directory.
func (d *Directory) Delete(ctx context.Context, id status.ConversationID) error {
	exists, err := d.Exists(ctx, id)
	if err == nil && exists {
		err = status.ErrBadRequest.Withf("conversation %q still exists in the external directory (directory { kind: %s }): delete it there first, then delete its statuses here", id, d.kind)
	}
	if err != nil || d.Deletions == nil {
		return err
	}
	return d.Deletions.MarkDeleted(ctx, id)
}

// Exists asks the source whether it has the conversation. A source that says so of every id has none. Nothing else
// hears of the reply, so that subscriptions end only when their deletion can be reported.
func (d *Directory) Exists(ctx context.Context, id status.ConversationID) (bool, error) {
	exists, err := d.sourceHas(ctx, id)
	if !exists {
		return false, err
	}
	hasEveryID, _ := d.sourceHas(ctx, directory.MadeUpID) // a failure is no yes
	return !hasEveryID, nil
}

func (d *Directory) sourceHas(ctx context.Context, id status.ConversationID) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout())
	defer cancel()
	reply, err := d.owners.Source.Lookup(ctx, directory.Query{Conversation: id})
	if err != nil {
		return false, fmt.Errorf("%w: %w", directory.ErrUnavailable, err)
	}
	return reply.OK, nil
}

// Deletions stores which ids were passed to Delete, because the external directory may reuse them.
type Deletions interface {
	MarkDeleted(context.Context, status.ConversationID) error
	Generation(status.ConversationID) string
}

// Generation changes with each Delete of the id, and is empty before the first. It does not block.
func (d *Directory) Generation(id status.ConversationID) string {
	if d.Deletions == nil {
		return ""
	}
	return d.Deletions.Generation(id)
}
