package gateway

import (
	"context"
	"fmt"
	"time"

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
	deleted := e.ev.DeletedUntil(id)
	describe := func(token string, claim credential.Conversations) {
		text := describeClaim(claim, id, deleted)
		from := session.FromClaim
		if claim.Admits(id, deleted) {
			text += e.unknownCategoryWarning(id, categories)
		} else if claim.Contains(id) {
			from = session.FromDeletion
		}
		e.add("membership", from, "%s %s", token, text)
	}
	switch {
	case e.Claim != nil:
		describe("the token", *e.Claim)
	case len(e.sessions) == 0:
		e.NeedsToken = true
		e.add("membership", session.FromClaim, "only a token of %q can give access to %q, and the server has none to look at", e.User, id)
	default:
		for _, group := range groupBy(e.sessions, func(s *clientconn.Session) string { return describeClaim(s.Claim(), id, deleted) }) {
			describe("the token of "+nameConnections(group), group[0].Claim())
		}
	}
	return nil
}

// hasClaim reports whether the question's claim describes a connection's token. Tokens with the same entries
// differ only if a deletion lies between them.
func (e *explainer) hasClaim(s *clientconn.Session) bool {
	id, _ := status.ConversationOf(e.Subject)
	own := s.Claim()
	if own.String() != e.Claim.String() {
		return false
	}
	deleted := e.ev.DeletedUntil(id)
	return own.IsRevokedBy(deleted) == e.Claim.IsRevokedBy(deleted)
}

func describeClaim(claim credential.Conversations, id status.ConversationID, deleted time.Time) string {
	switch {
	case claim.Admits(id, deleted):
		return fmt.Sprintf("lists %q", id)
	case claim.Contains(id):
		return fmt.Sprintf("lists %q, but was issued before that was deleted at %s", id, deleted.UTC().Format(time.RFC3339))
	}
	return fmt.Sprintf("does not list %q: it has [%.200s]", id, claim)
}
