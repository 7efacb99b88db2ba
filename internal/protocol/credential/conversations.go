package credential

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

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
	issued  int64  // in Unix nanoseconds; 0 if unknown. It is not encoded.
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
	return Conversations{entries: strings.Join(entries, " ")}, nil
}

// OnlyConversation returns the claim with one id.
func OnlyConversation(c status.ConversationID) Conversations {
	return Conversations{entries: string(c)}
}

// IssuedBy returns the claim of a token that existed at the given time. The earliest such time counts, and
// the zero time is ignored.
func (cs Conversations) IssuedBy(t time.Time) Conversations {
	if t.Unix() > 0 && t.Before(time.Unix(0, math.MaxInt64)) && (cs.issued == 0 || t.UnixNano() < cs.issued) {
		cs.issued = t.UnixNano()
	}
	return cs
}

// Issued returns the earliest time that was passed to IssuedBy, or the zero time.
func (cs Conversations) Issued() time.Time {
	if cs.issued == 0 {
		return time.Time{}
	}
	return time.Unix(0, cs.issued).UTC()
}

// IsRevokedBy reports whether the token is older than a deletion, and so has lost the deleted id.
func (cs Conversations) IsRevokedBy(deletion time.Time) bool {
	return cs.issued != 0 && cs.Issued().Before(deletion)
}

// Admits reports whether the claim gives access to an id. lastDeletion is zero if it was never deleted.
func (cs Conversations) Admits(c status.ConversationID, lastDeletion time.Time) bool {
	return !cs.IsRevokedBy(lastDeletion) && cs.Contains(c)
}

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
