package broadcaster

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// minTokenSecretBytes is the minimum for HS256 (RFC 7518, section 3.2).
const minTokenSecretBytes = 32

// TokenOptions configures SignToken. A zero field selects its default.
type TokenOptions struct {
	// ExpiresIn is how long the token is valid, at least a second. Default 1 hour.
	ExpiresIn time.Duration
	// Issuer and Audience must match the server's settings. Leave Audience empty if they name none.
	Issuer, Audience string
	// Conversations returns the claim "conversations" for a user: the ids, or prefixes that end
	// with "*", that the token gives access to if the server has directory { kind: token }. For a
	// claim with another name, use Claims.
	Conversations func(status.UserID) []string
	// Claims are added to the token. They cannot replace the claims that SignToken sets.
	Claims map[string]any
}

// SignToken returns the token with which a user's browser logs in: an HS256 JSON Web Token. Call
// it only for a user whom your application has authenticated. secret is the server's token secret;
// white space around it is ignored.
func SignToken(secret string, user status.UserID, opts TokenOptions) (string, error) {
	secret = textenc.TrimSecret(secret)
	lifetime := cmp.Or(opts.ExpiresIn, time.Hour)
	if len(secret) < minTokenSecretBytes {
		return "", fmt.Errorf("sign token: the secret has %d bytes: use the server's token secret, of at least %d", len(secret), minTokenSecretBytes)
	}
	if _, err := status.ParseUserID(string(user)); err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	if lifetime < time.Second {
		return "", fmt.Errorf("sign token: ExpiresIn is %v: use at least 1s", lifetime)
	}
	now := time.Now()
	claims := jwt.MapClaims{}
	maps.Copy(claims, opts.Claims)
	if opts.Conversations != nil {
		conversations, err := credential.ParseConversations(opts.Conversations(user))
		if err != nil {
			return "", fmt.Errorf("sign token: Conversations: %w", err)
		}
		claims["conversations"] = conversations
	}
	claims["sub"] = user
	claims["iat"] = now.Unix()
	claims["exp"] = now.Add(lifetime).Unix()
	if opts.Issuer != "" {
		claims["iss"] = opts.Issuer
	}
	if opts.Audience != "" {
		claims["aud"] = opts.Audience
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	if err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	return token, nil
}
