package identity

import (
	"fmt"
	"maps"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/status"
)

// Issue signs an HS256 token for user that is valid from now for ttl, truncated to whole
// seconds. It sets no issuer or audience. It is meant for development and tests; in production
// the application issues its own tokens.
func Issue(secret []byte, user status.UserID, ttl time.Duration, now time.Time) (string, error) {
	return IssueWith(secret, user, ttl, now, nil)
}

// IssueWith is Issue with further claims.
func IssueWith(secret []byte, user status.UserID, ttl time.Duration, now time.Time, further map[string]any) (string, error) {
	if minBytes := jwk.HS256.MinSecretBytes(); len(secret) < minBytes {
		return "", fmt.Errorf("token secret has %d bytes: use at least %d random bytes", len(secret), minBytes)
	}
	if _, err := status.ParseUserID(string(user)); err != nil {
		return "", err
	}
	if ttl < time.Second {
		return "", fmt.Errorf("time to live %v is too short: use at least 1s", ttl)
	}
	claims := jwt.MapClaims{}
	maps.Copy(claims, further)
	claims["sub"] = user
	claims["iat"] = now.Unix()
	claims["exp"] = now.Truncate(time.Second).Add(ttl).Unix()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(secret)
	if err != nil {
		return "", fmt.Errorf("sign token: %w", err)
	}
	if len(token) > MaxTokenBytes {
		return "", ErrTooLong
	}
	return token, nil
}
