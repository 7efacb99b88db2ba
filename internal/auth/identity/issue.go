package identity

import (
	"errors"
	"fmt"
	"maps"
	"slices"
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

// IssueAs is IssueWith for the first issuer in o that has an HS256 secret. The token has that issuer's name,
// audience and user claim.
func IssueAs(o Options, user status.UserID, ttl time.Duration, now time.Time, further map[string]any) (string, error) {
	issuers := o.Issuers
	i := slices.IndexFunc(issuers, func(is Issuer) bool {
		return slices.Contains(is.Algorithms, jwk.HS256) && (len(is.Secret) > 0 || len(is.SecretFiles) > 0)
	})
	if i < 0 {
		return "", errors.New("no token issuer has an HS256 secret to sign with: add one to the settings of the test")
	}
	is := issuers[i].withDefaults()
	secret, err := is.signingSecret()
	if err != nil {
		return "", err
	}
	claims := map[string]any{is.UserClaim: user}
	maps.Copy(claims, further)
	if is.Name != "" {
		claims["iss"] = is.Name
	}
	if audiences := is.audiences(); len(audiences) > 0 {
		claims[is.AudienceClaim] = audiences[0]
	}
	return IssueWith(secret, user, ttl, now, claims)
}

func (is Issuer) signingSecret() ([]byte, error) {
	if len(is.Secret) > 0 {
		return is.Secret, nil
	}
	secret, _, err := readSecretFile(is.SecretFiles[0])
	return secret, err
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
