package credential

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// MaxConversations limits the entries of a token's claim.
const MaxConversations = 1000

// EveryConversation is the entry that matches all ids.
const EveryConversation = "*"

// ErrTooManyConversations is returned by ParseConversations.
var ErrTooManyConversations = errors.New("too many entries")

// Conversations is the claim with which a user's token gives access to conversations (ADR 0054). Each
// entry is an id, or a prefix followed by "*". The zero value gives access to nothing.
type Conversations struct {
	entries string // separated by spaces, which keeps a claim small and comparable
}

// ParseConversations validates the entries of a claim. Its errors quote the invalid entry.
func ParseConversations(entries []string) (Conversations, error) {
	if len(entries) > MaxConversations {
		return Conversations{}, fmt.Errorf("%w: it has %d, at most %d are allowed", ErrTooManyConversations, len(entries), MaxConversations)
	}
	for i, entry := range entries {
		_, err := status.ParseConversationID(strings.TrimSuffix(entry, "*"))
		if err != nil && entry != EveryConversation {
			return Conversations{}, fmt.Errorf("entry %d is %s: %w", i+1, status.Quote(entry), err)
		}
	}
	return Conversations{strings.Join(entries, " ")}, nil
}

// OnlyConversation returns the claim with one id.
func OnlyConversation(c status.ConversationID) Conversations { return Conversations{string(c)} }

// Entries returns the entries in their original order.
func (cs Conversations) Entries() iter.Seq[string] { return strings.FieldsSeq(cs.entries) }

// Contains reports whether an entry matches the id.
func (cs Conversations) Contains(c status.ConversationID) bool {
	for entry := range cs.Entries() {
		prefix, isPrefix := strings.CutSuffix(entry, "*")
		matchesPrefix := isPrefix && strings.HasPrefix(string(c), prefix)
		if matchesPrefix || entry == string(c) {
			return true
		}
	}
	return false
}

// Split returns the ids, and the prefixes without their "*".
func (cs Conversations) Split() (ids []status.ConversationID, prefixes []string) {
	for entry := range cs.Entries() {
		if prefix, isPrefix := strings.CutSuffix(entry, "*"); isPrefix {
			prefixes = append(prefixes, prefix)
		} else {
			ids = append(ids, status.ConversationID(entry))
		}
	}
	return ids, prefixes
}

// String returns the entries, separated by spaces.
func (cs Conversations) String() string { return cs.entries }

// MarshalJSON encodes a list, as in a token.
func (cs Conversations) MarshalJSON() ([]byte, error) {
	return json.Marshal(slices.AppendSeq([]string{}, cs.Entries()))
}

// UnmarshalJSON reverses MarshalJSON.
func (cs *Conversations) UnmarshalJSON(data []byte) (err error) {
	var entries []string
	if err = json.Unmarshal(data, &entries); err == nil {
		*cs, err = ParseConversations(entries)
	}
	return err
}
