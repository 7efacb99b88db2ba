package keyring

import (
	"fmt"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// Prefix is a conversation id prefix. It also matches the id that equals it.
type Prefix string

// ParsePrefix validates a prefix. It is an error if no conversation id can start with it.
func ParsePrefix(s string) (Prefix, error) {
	if s == "" {
		return "", fmt.Errorf("%w: an empty conversation prefix matches every conversation: omit it", ErrInvalid)
	}
	if _, err := status.ParseConversationID(s); err != nil {
		return "", fmt.Errorf("%w: no conversation begins with %s: ids are 1 to %d of A-Z a-z 0-9 _ -, and a prefix is the start of an id, without a wildcard",
			ErrInvalid, status.Quote(s), status.MaxConversationIDBytes)
	}
	return Prefix(s), nil
}

// CoversConversation reports whether the conversation is within the key's prefixes, if it has any.
func (k Key) CoversConversation(id status.ConversationID) bool {
	return len(k.Conversations) == 0 ||
		slices.ContainsFunc(k.Conversations, func(p Prefix) bool { return strings.HasPrefix(string(id), string(p)) })
}

// MayPublish reports whether this is a service key whose limits include the conversation
// and the category.
func (k Key) MayPublish(id status.ConversationID, category status.Category) bool {
	return k.Role == RoleService && k.CoversConversation(id) && (len(k.Categories) == 0 || slices.Contains(k.Categories, category))
}

func (k Key) validateConversations() error {
	if len(k.Conversations) > MaxConversations {
		return fmt.Errorf("%w: %q has %d conversation prefixes, at most %d are allowed", ErrInvalid, k.Name, len(k.Conversations), MaxConversations)
	}
	if pairs := len(k.Categories) * len(k.Conversations); pairs > MaxPairs {
		return fmt.Errorf("%w: %q has %d categories with %d conversation prefixes each, %d in total: at most %d are allowed; create several keys",
			ErrInvalid, k.Name, len(k.Categories), len(k.Conversations), pairs, MaxPairs)
	}
	for i, p := range k.Conversations {
		for _, q := range k.Conversations[:i] {
			if strings.HasPrefix(string(p), string(q)) || strings.HasPrefix(string(q), string(p)) {
				return fmt.Errorf("%w: conversations of %q: the prefixes %q and %q overlap: remove one", ErrInvalid, k.Name, q, p)
			}
		}
	}
	return nil
}
