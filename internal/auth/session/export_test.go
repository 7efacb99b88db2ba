package session

import (
	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/status"
)

// IsCompact reports whether both allow lists are stored in compact form.
func (g *Grant) IsCompact() bool { return g.sub.compact != nil && g.pub.compact != nil }

// UncompactedGrantOf is like GrantOf but always compiles the lists to rules.
func UncompactedGrantOf(claims *jwt.UserClaims) (*Grant, error) {
	none := func(string) (status.ConversationID, bool) { return "", false }
	subjects := func(status.ConversationID) []string { return []string{"no such entry"} }
	g, err := GrantOf(claims)
	if err != nil {
		return nil, err
	}
	never := []status.ConversationID{"c"}
	if g.sub, err = compile(claims.Sub, never, subjects, none); err != nil {
		return nil, err
	}
	g.pub, err = compile(claims.Pub, never, subjects, none)
	return g, err
}
