package kv

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// decision is the action that a write takes for the existing entry.
type decision = kvcache.Decision[directory.Conversation]

// Create adds a conversation, setting Created if it is zero. Errors: directory.ErrInvalid,
// ErrExists, ErrCorrupt, ErrConflict, ErrUnavailable.
func (d *Directory) Create(ctx context.Context, c directory.Conversation) error {
	if err := c.Validate(); err != nil {
		return err
	}
	c = withCreatedTime(c)
	for r := new(reuse); ; {
		_, err := d.edit(ctx, c.ID, func(e *entry) (decision, error) {
			if e.State == kvcache.Live {
				return decision{}, fmt.Errorf("%w: %q", directory.ErrExists, c.ID)
			}
			return decision{Write: true, Next: c, KeepsAccess: true}, cmp.Or(checkNotCorrupt(c.ID, e), d.checkReuse(r, e))
		})
		if err != errNotPurged {
			return err
		}
		if err := d.prepareReuse(ctx, c.ID, r); err != nil {
			return err
		}
	}
}

// AddMember adds members in one atomic write. Adding the owner or an existing member changes
// nothing. Errors: directory.ErrNotFound, ErrInvalid, ErrCorrupt, ErrConflict, ErrUnavailable.
func (d *Directory) AddMember(ctx context.Context, id status.ConversationID, users ...status.UserID) (directory.Conversation, error) {
	if err := validate(users, status.ParseUserID); err != nil {
		return directory.Conversation{}, err
	}
	return d.update(ctx, id, addsAccess, forEach(users, func(c directory.Conversation, user status.UserID) (directory.Conversation, error) {
		return c.WithMember(user), nil
	}))
}

// RemoveMember removes members in one write. Removing a user who is not a member
// changes nothing; the owner cannot be removed (directory.ErrOwner). A stored member can
// be removed even if its id is invalid as new input. Errors otherwise as AddMember.
func (d *Directory) RemoveMember(ctx context.Context, id status.ConversationID, users ...status.UserID) (directory.Conversation, error) {
	c, err := d.update(ctx, id, removesAccess, forEach(users, func(c directory.Conversation, user status.UserID) (directory.Conversation, error) {
		if _, err := status.ParseUserID(string(user)); err != nil && !c.Admits(user) {
			return c, fmt.Errorf("%w: %w", directory.ErrInvalid, err)
		}
		if user == c.Owner {
			return c, fmt.Errorf("%w: %q owns %q", directory.ErrOwner, user, id)
		}
		return c.WithoutMember(user), nil
	}))
	if err != nil {
		return c, err
	}
	return c, d.record(ctx, removalsOf(revocation.RemovedMember, id, d.Generation(id), users))
}

// AddCategory adds custom categories in one write. Adding an existing or default category
// changes nothing. Errors are the same as for AddMember.
func (d *Directory) AddCategory(ctx context.Context, id status.ConversationID, names ...status.Category) (directory.Conversation, error) {
	if err := validate(names, status.ParseCategory); err != nil {
		return directory.Conversation{}, err
	}
	return d.update(ctx, id, addsAccess, forEach(names, func(c directory.Conversation, name status.Category) (directory.Conversation, error) {
		return c.WithCategory(name), nil
	}))
}

// RetireCategory removes custom categories in one write, so that nothing more can be published
// to them. Removing an absent category changes nothing, and removing a default one fails with
// directory.ErrInvalid. Other errors are the same as for AddMember.
func (d *Directory) RetireCategory(ctx context.Context, id status.ConversationID, names ...status.Category) (directory.Conversation, error) {
	if err := validate(names, status.ParseCategory); err != nil {
		return directory.Conversation{}, err
	}
	c, err := d.update(ctx, id, removesAccess, forEach(names, func(c directory.Conversation, name status.Category) (directory.Conversation, error) {
		if slices.Contains(status.DefaultCategories(), name) {
			return c, fmt.Errorf("%w: %q is a default category that every conversation has: it cannot be retired", directory.ErrInvalid, name)
		}
		return c.WithoutCategory(name), nil
	}))
	if err != nil {
		return c, err
	}
	return c, d.record(ctx, removalsOf(revocation.RemovedCategory, id, d.Generation(id), names))
}

// validate returns directory.ErrInvalid for the first item that parse rejects.
func validate[T ~string](items []T, parse func(string) (T, error)) error {
	for _, item := range items {
		if _, err := parse(string(item)); err != nil {
			return fmt.Errorf("%w: %w", directory.ErrInvalid, err)
		}
	}
	return nil
}

// forEach returns a change function for update that applies step to each item and stops at the
// first error.
func forEach[T any](items []T, step func(directory.Conversation, T) (directory.Conversation, error)) func(directory.Conversation) (directory.Conversation, error) {
	return func(c directory.Conversation) (_ directory.Conversation, err error) {
		for _, item := range items {
			if c, err = step(c, item); err != nil {
				break
			}
		}
		return c, err
	}
}

// Delete removes the conversation, even if its entry is unreadable. Errors:
// directory.ErrNotFound, ErrConflict, ErrUnavailable.
func (d *Directory) Delete(ctx context.Context, id status.ConversationID) error {
	if _, err := status.ParseConversationID(string(id)); err != nil {
		return fmt.Errorf("%w: %w", directory.ErrInvalid, err)
	}
	_, err := d.edit(ctx, id, func(e *entry) (decision, error) {
		if e.State == kvcache.Absent {
			return decision{}, notFound(id)
		}
		return decision{Write: true, Delete: true}, nil
	})
	return err
}

// accessEffect says whether a change can remove access, in which case it must be synced.
type accessEffect int

const (
	addsAccess accessEffect = iota
	removesAccess
)

// update modifies an existing conversation.
func (d *Directory) update(ctx context.Context, id status.ConversationID, effect accessEffect, change func(directory.Conversation) (directory.Conversation, error)) (directory.Conversation, error) {
	if _, err := status.ParseConversationID(string(id)); err != nil {
		return directory.Conversation{}, fmt.Errorf("%w: %w", directory.ErrInvalid, err)
	}
	return d.edit(ctx, id, func(e *entry) (decision, error) {
		if err := checkNotCorrupt(id, e); err != nil {
			return decision{}, err
		}
		if e.State != kvcache.Live {
			return decision{}, notFound(id)
		}
		next, err := change(e.Value)
		if err != nil || next.Equal(e.Value) {
			return decision{Next: next, KeepsAccess: effect == addsAccess}, err
		}
		return decision{Write: true, Next: next, KeepsAccess: effect == addsAccess}, next.ValidateChange(e.Value)
	})
}

// edit applies decide to the current entry, writes the result and waits until the cache
// reflects it.
func (d *Directory) edit(ctx context.Context, id status.ConversationID, decide func(*entry) (decision, error)) (directory.Conversation, error) {
	c, err := d.bucket.Edit(ctx, string(id), decide)
	return c, translateError(id, err)
}

func withCreatedTime(c directory.Conversation) directory.Conversation {
	if c.Created.IsZero() {
		c.Created = time.Now()
	}
	return c.Normalized()
}

func checkNotCorrupt(id status.ConversationID, e *entry) error {
	if e.State == kvcache.Broken {
		return fmt.Errorf("%w: %q", directory.ErrCorrupt, id)
	}
	return nil
}
