// Package credential identifies the key or token that a request was authenticated with, so that
// another component or node can check later whether it was revoked, and what it gives access to.
// The values are not secret, and no client can log in with them.
package credential

import (
	"context"
	"encoding/json"
	"time"
)

// Headers of requests between the components of a node.
const (
	// HeaderToken holds an encoded Token, from the gateway to the edge service.
	HeaderToken = "Status-Token-Claims"
	// HeaderTokenHash holds a Key's TokenHash, from the admin HTTP API to the admin service.
	HeaderTokenHash = "Status-Key-Hash"
)

// Key identifies one version of a key: rotating or re-creating the key gives another one.
type Key struct {
	Name string `json:"name"`
	// Exactly one of TokenHash and Fingerprint is set: the hash of a bearer token, or a digest
	// of a named key's record.
	TokenHash   string `json:"token_hash,omitempty"`
	Fingerprint string `json:"fingerprint,omitempty"`
}

// Token has the claims by which a user's token can be revoked. Both are optional.
type Token struct {
	ID     string    `json:"jti,omitempty"`
	Issued time.Time `json:"iat,omitzero"`
}

// Encode returns the value for HeaderToken.
func (t Token) Encode() string {
	t.Issued = t.Issued.UTC()
	data, _ := json.Marshal(t) // a valid iat is before the year 10000
	return string(data)
}

// DecodeToken reverses Encode. It returns nil for any other value.
func DecodeToken(value string) *Token {
	var t *Token
	if value == "" || json.Unmarshal([]byte(value), &t) != nil {
		return nil
	}
	return t
}

type contextKey[T any] struct{}

// With returns a context that carries c, which may be nil.
func With[T Key | Token | Conversations](ctx context.Context, c *T) context.Context {
	return context.WithValue(ctx, contextKey[T]{}, c)
}

// From returns the credential that ctx carries, or nil.
func From[T Key | Token | Conversations](ctx context.Context) *T {
	c, _ := ctx.Value(contextKey[T]{}).(*T)
	return c
}
