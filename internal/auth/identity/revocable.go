package identity

import "github.com/statuswire/statuswire/internal/protocol/credential"

// RevocableClaims returns the claims by which a token can be revoked, or nil if it is not a JWT.
// It does not verify the token.
func RevocableClaims(token string) *credential.Token {
	t, bad := parseJWS(token)
	if bad != nil {
		return nil
	}
	var c claims
	fields, bad := readObject(t.payload, []string{"iat", "jti"})
	if bad != nil || c.readTimes(fields) != nil || c.readID(fields) != nil {
		return nil
	}
	return &credential.Token{ID: c.id, Issued: c.issued}
}
