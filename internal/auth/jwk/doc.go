// Package jwk parses token verification keys (a secret, PEM or a JSON Web Key Set) and
// verifies signatures for package identity.
//
//	secret                        HS256 HS384 HS512, if it is long enough
//	RSA, 2048 to 8192 bits        RS256 RS384 RS512 PS256 PS384 PS512
//	EC P-256, P-384, P-521        ES256, ES384, ES512
//	Ed25519                       EdDSA, also under the name Ed25519
//
// A key accepts only the algorithms of its type, whatever the token's header says, so a public
// key is never used as an HMAC secret (RFC 8725 section 2.1). The package does no I/O, and its
// errors contain no key material.
package jwk
