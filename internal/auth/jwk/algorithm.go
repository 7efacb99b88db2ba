package jwk

import (
	"crypto"
	"slices"

	"github.com/golang-jwt/jwt/v5"
)

// Algorithm is a signature algorithm name from RFC 7518 section 3.1 or RFC 8037.
type Algorithm string

// Supported algorithms.
const (
	HS256 Algorithm = "HS256"
	HS384 Algorithm = "HS384"
	HS512 Algorithm = "HS512"
	RS256 Algorithm = "RS256"
	RS384 Algorithm = "RS384"
	RS512 Algorithm = "RS512"
	PS256 Algorithm = "PS256"
	PS384 Algorithm = "PS384"
	PS512 Algorithm = "PS512"
	ES256 Algorithm = "ES256"
	ES384 Algorithm = "ES384"
	ES512 Algorithm = "ES512"
	EdDSA Algorithm = "EdDSA"
)

// Algorithms returns all supported algorithms.
func Algorithms() []Algorithm {
	return []Algorithm{HS256, HS384, HS512, RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512, EdDSA}
}

// Known reports whether a is a supported algorithm.
func (a Algorithm) Known() bool { return slices.Contains(Algorithms(), Canonical(a)) }

// Canonical returns the name that Algorithms has for a. RFC 9864 renames EdDSA to Ed25519, which is
// the only curve that this package supports for it.
func Canonical(a Algorithm) Algorithm {
	if a == "Ed25519" {
		return EdDSA
	}
	return a
}

// Symmetric reports whether a uses a shared secret.
func (a Algorithm) Symmetric() bool { return a.hash() != 0 }

// MinSecretBytes returns the minimum secret length, which is the hash's output size (RFC 7518
// section 3.2), or 0 for a public-key algorithm.
func (a Algorithm) MinSecretBytes() int {
	if !a.Symmetric() {
		return 0
	}
	return a.hash().Size()
}

// hash returns the hash of an HMAC algorithm, or 0 for any other algorithm.
func (a Algorithm) hash() crypto.Hash {
	switch a {
	case HS256:
		return crypto.SHA256
	case HS384:
		return crypto.SHA384
	case HS512:
		return crypto.SHA512
	}
	return 0
}

func (a Algorithm) method() jwt.SigningMethod { return jwt.GetSigningMethod(string(Canonical(a))) }
