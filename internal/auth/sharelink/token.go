package sharelink

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// tokenType tells a link's JWT from an application's, which cannot have it (RFC 8725, section 3.11).
const tokenType = "link+jwt"

var tokenPrefix = base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"HS256","typ":"`+tokenType+`"}`)) + "."

// IsToken reports whether a token claims to be a link's.
func IsToken(token string) bool { return strings.HasPrefix(token, tokenPrefix) }

// signToken sets no iat, so that any revocation of the user's tokens covers it.
func (l *Links) signToken(link Link) (string, error) {
	claims := jwt.RegisteredClaims{Subject: string(credential.LinkUser(link.ID)), ExpiresAt: jwt.NewNumericDate(link.ExpiresAt)}
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, claims)
	token.Header["typ"] = tokenType
	return token.SignedString(l.tokenKey)
}

// Verifier verifies the tokens of links and of users.
type Verifier struct {
	Links *Links
	Users *identity.Verifier
}

// Verify is as for identity.Verifier.
func (v Verifier) Verify(ctx context.Context, token string) (identity.Identity, error) {
	if IsToken(token) {
		return v.Links.verify(strings.TrimRight(token, "\r\n"))
	}
	id, err := v.Users.Verify(ctx, token)
	if err == nil && credential.IsLink(id.User) { // users may be able to choose their names
		return identity.Identity{}, identity.ErrBadUser
	}
	return id, err
}

func (l *Links) verify(token string) (identity.Identity, error) {
	var claims jwt.RegisteredClaims
	key := func(*jwt.Token) (any, error) { return l.tokenKey, nil }
	switch _, err := jwt.ParseWithClaims(token, &claims, key, jwt.WithExpirationRequired(), jwt.WithStrictDecoding()); {
	case errors.Is(err, jwt.ErrTokenExpired):
		return identity.Identity{}, identity.ErrExpired
	case err != nil:
		return identity.Identity{}, identity.ErrWrongSignature
	}
	return identity.Identity{User: status.UserID(claims.Subject), Expires: claims.ExpiresAt.Time}, nil
}
