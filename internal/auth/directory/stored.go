package directory

import (
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/status"
)

// ValidateStored checks a conversation that was read from storage. Another version may have
// stored it under different rules, so the user id rules and the limits of Validate do not
// apply. It checks only what is needed for safe use: the conversation has an owner, and its id
// and categories are valid subject tokens. The error wraps ErrInvalid.
func (c Conversation) ValidateStored() error {
	if _, err := status.ParseConversationID(string(c.ID)); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if c.Owner == "" {
		return fmt.Errorf("%w: %q has no owner", ErrInvalid, c.ID)
	}
	if year := c.Created.UTC().Year(); year < 1 || year > 9999 {
		return fmt.Errorf("%w: %q was created in the year %d, which RFC 3339 cannot represent", ErrInvalid, c.ID, year)
	}
	for _, category := range c.Categories {
		if _, err := status.ParseCategory(string(category)); err != nil {
			return fmt.Errorf("%w: categories of %q: %w", ErrInvalid, c.ID, err)
		}
	}
	return nil
}

// Deduplicated returns a normalized copy without duplicate members or categories, and without
// custom categories that equal a default one.
func (c Conversation) Deduplicated() Conversation {
	c = c.Normalized()
	c.Members = slices.Clip(slices.Compact(c.Members))
	custom := c.Categories
	c.Categories = nil
	for _, category := range custom {
		c = c.WithCategory(category)
	}
	c.Categories = slices.Clip(c.Categories)
	return c
}
