// Package jwk reads the keys with which an issuer's tokens are verified, from where they
// are kept (a secret, PEM, a JSON Web Key Set), and verifies signatures with them.
//
//	secret                        HS256 HS384 HS512, as far as it is long enough
//	RSA, 2048 to 8192 bits        RS256 RS384 RS512 PS256 PS384 PS512
//	EC P-256, P-384, P-521        ES256, ES384, ES512
//	Ed25519                       EdDSA
//
// A key fits the algorithms of its kind and no other, whatever a token says of itself: a
// public key is never a secret (RFC 8725 section 2.1). Nothing here reads files or the
// network, and no error holds what a key is made of.
package jwk
