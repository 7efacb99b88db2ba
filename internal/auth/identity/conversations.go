package identity

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// conversationsRule says how a token lists its conversations. The zero value ignores any such claim.
type conversationsRule struct {
	claim    string
	allowAll bool
}

// ReadConversations makes Verify fill Identity.Conversations from a claim, and reject a token in which
// that claim is invalid. allowAll accepts the entry "*". Call it before the first Verify.
func (v *Verifier) ReadConversations(claim string, allowAll bool) {
	for _, is := range v.issuers {
		is.rules.conversations = conversationsRule{claim, allowAll}
	}
	v.addClaims(claim)
}

// read returns the claim's value. detail quotes an invalid entry, so only operators may see it.
func (r conversationsRule) read(fields map[string]json.RawMessage) (_ credential.Conversations, _ *TokenError, detail error) {
	var none credential.Conversations
	raw, present := fields[r.claim]
	if r.claim == "" || !present {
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
	text := fmt.Sprintf("%s is %s", r.claim, formatClaim(fields[r.claim]))
	conversations, _, detail := r.read(fields)
	switch {
	case detail != nil:
		text += "; " + detail.Error()
	case conversations == credential.Conversations{}:
		text += "; the token gives access to no conversation"
	}
	return Finding{"access", text}
}
