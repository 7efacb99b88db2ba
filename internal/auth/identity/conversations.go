package identity

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// conversationsRule says how a token lists its conversations. The zero value ignores any such claim.
type conversationsRule struct {
	path     []string // a claim, and the names inside it
	allowAll bool
}

func (r conversationsRule) isRead() bool { return len(r.path) > 0 }

// ReadConversations makes Verify fill Identity.Conversations from the list at a path, and reject a token in
// which that list is invalid or iat is missing. allowAll accepts the entry "*". Call it before the first Verify.
func (v *Verifier) ReadConversations(path []string, allowAll bool) {
	for _, is := range v.issuers {
		is.rules.conversations = conversationsRule{path, allowAll}
	}
	v.addClaims(path[0])
}

// find returns the value at the path, or nil if it is absent.
func (r conversationsRule) find(fields map[string]json.RawMessage) (raw json.RawMessage, err error) {
	if !r.isRead() {
		return nil, nil
	}
	raw = fields[r.path[0]]
	for i, name := range r.path[1:] {
		if raw == nil {
			break
		}
		if fields, err = strictjson.Select(raw, name); err != nil {
			return nil, fmt.Errorf("%s is not an object with distinct names", r.path[i])
		}
		raw = fields[name]
	}
	return raw, nil
}

// read returns the claim's value. detail quotes an invalid entry, so only operators may see it.
func (r conversationsRule) read(fields map[string]json.RawMessage) (_ credential.Conversations, _ *TokenError, detail error) {
	var none credential.Conversations
	raw, err := r.find(fields)
	if err != nil {
		return none, ErrConversationsNotList, err
	}
	if raw == nil {
		return none, nil, nil
	}
	entries, ok := strictjson.Texts(raw)
	if !ok {
		return none, ErrConversationsNotList, errors.New("it is not a list of strings")
	}
	conversations, err := credential.ParseConversations(entries)
	switch {
	case errors.Is(err, credential.ErrTooManyConversations):
		return none, ErrTooManyConversations, err
	case err != nil:
		return none, ErrBadConversation, err
	case !r.allowAll && slices.Contains(entries, credential.EveryConversation):
		return none, ErrAllConversations, errors.New(`the entry "*" needs the setting directory.allow_all`)
	}
	return conversations, nil, nil
}

func (r conversationsRule) describe(fields map[string]json.RawMessage) Finding {
	raw, _ := r.find(fields) // read reports the error
	text := fmt.Sprintf("%s is %s", strings.Join(r.path, " > "), formatClaim(raw))
	conversations, _, detail := r.read(fields)
	switch {
	case detail != nil:
		text += "; " + detail.Error()
	case conversations == credential.Conversations{}:
		text += "; the token gives access to no conversation"
	}
	return Finding{"access", text}
}
