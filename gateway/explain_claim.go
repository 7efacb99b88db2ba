package gateway

import (
	"context"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// explainClaims is explainMembership if tokens give access. It reads the claim of the question, or else
// that of each connection.
func (e *explainer) explainClaims(ctx context.Context, id status.ConversationID) error {
	categories, err := e.gateway.deps.Directory.Categories(ctx, id)
	if err != nil {
		return err
	}
	describe := func(token string, claim credential.Conversations) {
		if claim.Contains(id) {
			e.add("membership", session.FromClaim, "%s lists %q%s", token, id, e.unknownCategoryWarning(id, categories))
		} else {
			e.add("membership", session.FromClaim, "%s does not list %q: it has [%.200s]", token, id, claim)
		}
	}
	switch {
	case e.Claim != nil:
		describe("the token", *e.Claim)
	case len(e.sessions) == 0:
		e.NeedsToken = true
		e.add("membership", session.FromClaim, "only a token of %q can give access to %q, and the server has none to look at", e.User, id)
	default:
		for _, s := range e.sessions {
			describe(fmt.Sprintf("the token of connection %v", s.SessionID()), s.Claim())
		}
	}
	return nil
}
