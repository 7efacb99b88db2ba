package session

import (
	"fmt"
	"time"

	"github.com/nats-io/jwt/v2"
)

// Authority validates user JWTs and converts them to grants. It makes the same checks as
// nats-server does on a callout's JWT (2.15.2, auth_callout.go): issuer, account, validity
// period and connection type.
type Authority struct {
	// Issuer is the public account key that signs the JWTs: auth_callout's issuer.
	Issuer string
	// Account is the clients' account, which must be the JWT's audience.
	Account string
}

// Grant verifies a user JWT that must be valid at now, and compiles it.
func (a Authority) Grant(userJWT string, now time.Time) (*Grant, error) {
	claims, err := jwt.DecodeUserClaims(userJWT) // checks the signature against the stated issuer
	if err != nil {
		return nil, fmt.Errorf("user JWT: %w", err)
	}
	return a.GrantSigned(claims, now)
}

// GrantSigned is like Grant for claims that this process has just signed. It checks everything
// but the signature, whose verification would cost twice as much as signing.
func (a Authority) GrantSigned(claims *jwt.UserClaims, now time.Time) (*Grant, error) {
	types := claims.AllowedConnectionTypes
	switch {
	case claims.Issuer != a.Issuer || claims.IssuerAccount != "":
		return nil, fmt.Errorf("user JWT: signed by %s, expected the callout's issuer", claims.Issuer)
	case claims.Audience != a.Account:
		return nil, fmt.Errorf("user JWT: it is for the account %q, expected %s", claims.Audience, a.Account)
	case claims.Expires != 0 && claims.Expires <= now.Unix():
		return nil, fmt.Errorf("user JWT: it expired at %v", time.Unix(claims.Expires, 0).UTC())
	case claims.NotBefore > now.Unix():
		return nil, fmt.Errorf("user JWT: it is not valid before %v", time.Unix(claims.NotBefore, 0).UTC())
	case len(types) != 1 || types[0] != jwt.ConnectionTypeInProcess:
		// Any other type would let the token in on the NATS port, bypassing the gateway.
		return nil, fmt.Errorf("user JWT: it allows the connection types %q, expected only %s", []string(types), jwt.ConnectionTypeInProcess)
	}
	return GrantOf(claims)
}
