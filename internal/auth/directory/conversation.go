package directory

import (
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/status"
)

// Limits on a conversation.
const (
	MaxMembers          = 1000
	MaxCustomCategories = 32
	MaxTitleBytes       = 512
)

// Conversation holds a conversation's users and categories. Values returned by a directory are
// shared between callers, so treat the slices as read-only.
type Conversation struct {
	ID status.ConversationID `json:"id"`
	// Title is optional text for people. A directory cuts it to MaxTitleBytes.
	Title string `json:"title,omitempty"`
	// Owner is empty, and Created is zero, only with an external directory.
	Owner status.UserID `json:"owner,omitempty"`
	// Members have the same access as the owner. There are at most MaxMembers, without
	// duplicates. A directory returns them in ascending order.
	Members []status.UserID `json:"members,omitempty"`
	// Categories lists the custom categories, which supplement the default ones. There are at
	// most MaxCustomCategories, without duplicates, in their original order.
	Categories []status.Category `json:"categories,omitempty"`
	// Created is in UTC and whole milliseconds. The directory sets it when it is zero.
	Created time.Time `json:"created,omitzero"`
}

// Admits reports whether u is the owner or a member.
func (c Conversation) Admits(u status.UserID) bool {
	return u != "" && (u == c.Owner || slices.Contains(c.Members, u))
}

// AllCategories returns the default categories followed by the custom ones.
func (c Conversation) AllCategories() []status.Category {
	return append(status.DefaultCategories(), c.Categories...)
}

// HasCategory reports whether AllCategories contains cat. It does not allocate.
func (c Conversation) HasCategory(cat status.Category) bool {
	return slices.Contains(status.DefaultCategories(), cat) || slices.Contains(c.Categories, cat)
}

// Equal compares everything but Created.
func (c Conversation) Equal(d Conversation) bool {
	sameAccess := c.Owner == d.Owner && slices.Equal(c.Members, d.Members) && slices.Equal(c.Categories, d.Categories)
	return c.ID == d.ID && c.Title == d.Title && sameAccess
}

// Normalized returns a copy in canonical form: Title cut to its limit, members in ascending
// order, and Created in UTC and whole milliseconds.
func (c Conversation) Normalized() Conversation {
	c.Title = shorten.Text(c.Title, MaxTitleBytes)
	c.Members = slices.Clip(slices.Clone(c.Members)) // clip so that append cannot modify shared memory
	slices.Sort(c.Members)
	c.Categories = slices.Clip(slices.Clone(c.Categories))
	c.Created = c.Created.UTC().Truncate(time.Millisecond)
	return c
}

// WithMember returns a copy with u as a member, or c itself if u already has access.
func (c Conversation) WithMember(u status.UserID) Conversation {
	if c.Admits(u) {
		return c
	}
	i, _ := slices.BinarySearch(c.Members, u)
	c.Members = slices.Clip(slices.Insert(slices.Clone(c.Members), i, u))
	return c
}

// WithoutMember returns a copy without the member u. It does not affect the owner.
func (c Conversation) WithoutMember(u status.UserID) Conversation {
	c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(m status.UserID) bool { return m == u })
	return c
}

// WithCategory returns a copy with the custom category added, or c itself if it already has the
// category.
func (c Conversation) WithCategory(name status.Category) Conversation {
	if slices.Contains(c.AllCategories(), name) {
		return c
	}
	c.Categories = append(slices.Clone(c.Categories), name)
	return c
}

// WithoutCategory returns a copy without the custom category.
func (c Conversation) WithoutCategory(name status.Category) Conversation {
	c.Categories = slices.DeleteFunc(slices.Clone(c.Categories), func(own status.Category) bool { return own == name })
	return c
}

// Validate checks a new conversation. The error wraps ErrInvalid and, for an invalid
// identifier, the error from package status.
func (c Conversation) Validate() error { return c.ValidateChange(Conversation{}) }

// ValidateChange is like Validate for a conversation that replaces a stored one. The rules
// apply only to what is new: existing users may stay, and a list that is over its limit is
// accepted unless it grows.
func (c Conversation) ValidateChange(stored Conversation) error {
	if err := c.ValidateStored(); err != nil {
		return err
	}
	if _, err := status.ParseUserID(string(c.Owner)); err != nil && c.Owner != stored.Owner {
		return fmt.Errorf("%w: owner of %q: %w", ErrInvalid, c.ID, err)
	}
	if err := c.validateMembers(stored); err != nil {
		return fmt.Errorf("%w: members of %q: %w", ErrInvalid, c.ID, err)
	}
	if err := c.validateCategories(stored); err != nil {
		return fmt.Errorf("%w: categories of %q: %w", ErrInvalid, c.ID, err)
	}
	return nil
}

func (c Conversation) validateMembers(stored Conversation) error {
	if len(c.Members) > max(MaxMembers, len(stored.Members)) {
		return fmt.Errorf("there are %d, at most %d are allowed", len(c.Members), MaxMembers)
	}
	seen := make(map[status.UserID]bool, len(c.Members))
	for _, m := range c.Members {
		if _, err := status.ParseUserID(string(m)); err != nil && !stored.Admits(m) {
			return err
		}
		if seen[m] {
			return fmt.Errorf("%q is listed twice", m)
		}
		seen[m] = true
	}
	return nil
}

func (c Conversation) validateCategories(stored Conversation) error {
	if len(c.Categories) > max(MaxCustomCategories, len(stored.Categories)) {
		return fmt.Errorf("there are %d, at most %d are allowed in addition to the defaults", len(c.Categories), MaxCustomCategories)
	}
	defaults := status.DefaultCategories()
	for i, category := range c.Categories {
		if slices.Contains(defaults, category) {
			return fmt.Errorf("%q is a default category that every conversation has: leave it out", category)
		}
		if slices.Contains(c.Categories[:i], category) {
			return fmt.Errorf("%q is listed twice", category)
		}
	}
	return nil
}
