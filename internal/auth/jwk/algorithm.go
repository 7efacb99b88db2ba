package jwk

import (
	"crypto"
	"slices"

	"github.com/golang-jwt/jwt/v5"
)

// Algorithm is how a token is signed: a name of RFC 7518 section 3.1 or RFC 8037.
type Algorithm string

// The algorithms.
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

// Algorithms are all.
func Algorithms() []Algorithm {
	return []Algorithm{HS256, HS384, HS512, RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512, EdDSA}
}

// Known says whether a is one of them.
func (a Algorithm) Known() bool { return slices.Contains(Algorithms(), a) }

// Symmetric is true when who verifies could sign as well.
func (a Algorithm) Symmetric() bool { return a.hash() != 0 }

// MinSecretBytes is the length of the hash's output, than which RFC 7518 section 3.2
// allows no shorter secret; 0 for what takes none.
func (a Algorithm) MinSecretBytes() int {
	if !a.Symmetric() {
		return 0
	}
	return a.hash().Size()
}

// hash is that of an HMAC, 0 for any other algorithm.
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

func (a Algorithm) method() jwt.SigningMethod { return jwt.GetSigningMethod(string(a)) }
