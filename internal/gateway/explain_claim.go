package gateway

import (
	"context"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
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
		text := describeClaim(claim, id)
		if claim.Contains(id) {
			text += e.unknownCategoryWarning(id, categories)
		}
		e.add("membership", session.FromClaim, "%s %s", token, text)
	}
	switch {
	case e.Claim != nil:
		describe("the token", *e.Claim)
	case len(e.sessions) == 0:
		e.NeedsToken = true
		e.add("membership", session.FromClaim, "only a token of %q can give access to %q, and the server has none to look at", e.User, id)
	default:
		for _, group := range groupBy(e.sessions, func(s *clientconn.Session) string { return describeClaim(s.Claim(), id) }) {
			describe("the token of "+nameConnections(group), group[0].Claim())
		}
	}
	return nil
}

func describeClaim(claim credential.Conversations, id status.ConversationID) string {
	if claim.Contains(id) {
		return fmt.Sprintf("lists %q", id)
	}
	return fmt.Sprintf("does not list %q: it has [%.200s]", id, claim)
}
