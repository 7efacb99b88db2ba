package revocation

import (
	"context"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// ownersKeyPrefix is followed by a conversation's id. Like a removal, the record is a delete marker, so it expires
// with the others, and release 0.9 ignores it.
const ownersKeyPrefix = linkKeyPrefix + "owners-"

// Owners returns the record of who has had an id of an external directory (ADR 0062), or "". It does not block.
func (l *List) Owners(c status.ConversationID) string {
	return l.bucket.Get(ownersKeyPrefix + string(c)).Cutoff
}

// ReplaceOwners replaces the record if it is still old, and returns when every node has the current one. next must
// be one line of text. Errors: ErrUnavailable.
func (l *List) ReplaceOwners(ctx context.Context, c status.ConversationID, old, next string) (isReplaced bool, err error) {
	key := ownersKeyPrefix + string(c)
	_, err = l.edit(ctx, key, func(e *entry) (decision, error) {
		isReplaced = e.Cutoff == old
		return decision{Write: isReplaced, Delete: true, Cutoff: next}, nil
	})
	if err != nil {
		return false, err
	}
	return isReplaced, translate(l.bucket.Enforce(ctx, key))
}

// OnOwnersChange is like OnChange for the result of Owners.
func (l *List) OnOwnersChange(f func(status.ConversationID)) {
	l.bucket.OnChange(func(key string) {
		if id, ok := strings.CutPrefix(key, ownersKeyPrefix); ok {
			f(status.ConversationID(id))
		}
	})
}
