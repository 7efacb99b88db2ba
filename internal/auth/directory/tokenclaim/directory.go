// Package tokenclaim is the directory of the kind token (ADR 0054). Every valid id is a conversation, and a
// user's token lists those that it may see. Package identity reads the claim, and whoever checks access
// passes it on with credential.With. Only deletions are stored.
package tokenclaim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// Deletions stores which ids were deleted. *kv.Directory implements it.
type Deletions interface {
	MarkDeleted(context.Context, status.ConversationID) error
	Confirm(context.Context, status.ConversationID) error
	Current(context.Context) error
	DeletedUntil(status.ConversationID) time.Time
	Generation(status.ConversationID) string
	OnChange(func(directory.Change))
	Start(context.Context) error
	Stop(context.Context) error
}

// Directory is safe for concurrent use. Starting and stopping it starts and stops its Deletions.
type Directory struct {
	directory.ReadOnly
	Deletions
	custom, all []status.Category
	stored      Stored
}

// New returns a Directory that is not yet started.
func New(deletions Deletions, stored Stored, opts Options) (*Directory, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("directory: %w", err)
	}
	reason := status.ErrBadRequest.Withf("conversations are not stored, because the users' tokens give access to them (directory { kind: token }): "+
		"publish to any id, list it in the claim %q, and set custom categories in directory.custom_categories", opts.ClaimName())
	return &Directory{
		ReadOnly:  directory.ReadOnly{Reason: reason},
		Deletions: deletions,
		custom:    opts.customCategories(),
		all:       opts.AllCategories(),
		stored:    stored,
	}, nil
}

// Admits reports whether the claim in ctx has the conversation, and is not older than its last deletion.
// Without a claim, it returns directory.ErrNeedsToken.
func (d *Directory) Admits(ctx context.Context, c status.ConversationID, _ status.UserID) (bool, error) {
	claim := credential.From[credential.Conversations](ctx)
	if claim == nil {
		return false, directory.ErrNeedsToken
	}
	if err := d.Current(ctx); err != nil {
		return false, fmt.Errorf("%w: %w", directory.ErrUnavailable, err)
	}
	return claim.Admits(c, d.DeletedUntil(c)), nil
}

// AdmitsUncached is Admits.
func (d *Directory) AdmitsUncached(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error) {
	return d.Admits(ctx, c, u)
}

// OfUser returns the ids that the claim in ctx names. It leaves out prefixes, and the ids that were deleted since.
func (d *Directory) OfUser(ctx context.Context, _ status.UserID, limit int) ([]status.ConversationID, error) {
	claim := credential.From[credential.Conversations](ctx)
	if claim == nil {
		return nil, directory.ErrNeedsToken
	}
	ids, _ := claim.Split()
	ids = slices.DeleteFunc(ids, func(c status.ConversationID) bool { return claim.IsRevokedBy(d.DeletedUntil(c)) })
	return ids[:min(len(ids), limit)], nil
}

// Conversation returns the id with the custom categories.
func (d *Directory) Conversation(_ context.Context, c status.ConversationID) (directory.Conversation, error) {
	if _, err := status.ParseConversationID(string(c)); err != nil {
		return directory.Conversation{}, fmt.Errorf("%w: %w", directory.ErrNotFound, err)
	}
	return directory.Conversation{ID: c, Categories: d.custom}, nil
}

// Categories returns the default categories followed by the custom ones.
func (d *Directory) Categories(ctx context.Context, c status.ConversationID) ([]status.Category, error) {
	if _, err := d.Conversation(ctx, c); err != nil {
		return nil, err
	}
	return slices.Clone(d.all), nil
}

// KnowsCategory reports whether Categories has the category.
func (d *Directory) KnowsCategory(c status.ConversationID, category status.Category) bool {
	_, err := status.ParseConversationID(string(c))
	return err == nil && slices.Contains(d.all, category)
}

// Remembers returns true, because no lookup waits.
func (*Directory) Remembers(status.ConversationID) bool { return true }

// Delete begins a new generation of the id, which ends its links. The admin service purges its data.
func (d *Directory) Delete(ctx context.Context, c status.ConversationID) error {
	if _, err := d.Conversation(ctx, c); err != nil {
		return err
	}
	return d.MarkDeleted(ctx, c)
}

// maxReuseDelay limits ReusableAt. A deletion is dated later than that only if a clock is wrong.
const maxReuseDelay = 3 * time.Second

// ReusableAt implements directory.DelayedReuse. A token's iat has whole seconds, so those that are signed in
// the second of a deletion count as older.
func (d *Directory) ReusableAt(c status.ConversationID) time.Time {
	nextSecond := d.DeletedUntil(c).Truncate(time.Second).Add(time.Second)
	return time.Now().Add(min(time.Until(nextSecond), maxReuseDelay))
}

var _ directory.DelayedReuse = (*Directory)(nil)

// Exists returns false. A deletion asks this to spare a conversation that was created again meanwhile, and
// here none is ever created.
func (*Directory) Exists(context.Context, status.ConversationID) (bool, error) { return false, nil }
