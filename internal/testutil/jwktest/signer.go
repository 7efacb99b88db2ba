// Package jwktest generates issuer keys and signs tokens for tests.
package jwktest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"maps"
	"math/big"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/auth/jwk"
)

// Signer is an issuer's key.
type Signer struct {
	Algorithm jwk.Algorithm
	ID        string // kid, "" for none
	Private   any    // the secret, or a crypto.Signer
}

// New generates a key for the algorithm.
func New(t testing.TB, a jwk.Algorithm, id string) Signer {
	t.Helper()
	s := Signer{Algorithm: a, ID: id}
	var err error
	switch a {
	case jwk.RS256, jwk.RS384, jwk.RS512, jwk.PS256, jwk.PS384, jwk.PS512:
		s.Private, err = rsa.GenerateKey(rand.Reader, jwk.MinRSABits)
	case jwk.ES256:
		s.Private, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case jwk.ES384:
		s.Private, err = ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	case jwk.ES512:
		s.Private, err = ecdsa.GenerateKey(elliptic.P521(), rand.Reader)
	case jwk.EdDSA:
		_, s.Private, err = ed25519.GenerateKey(rand.Reader)
	default:
		s.Private = []byte(rand.Text() + rand.Text() + rand.Text())
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Sign signs the claims verbatim. The header has alg, kid and the entries of extraHeader.
func (s Signer) Sign(t testing.TB, claims string, extraHeader map[string]any) string {
	t.Helper()
	header := map[string]any{"alg": s.Algorithm}
	if s.ID != "" {
		header["kid"] = s.ID
	}
	maps.Copy(header, extraHeader)
	text, err := json.Marshal(header)
	if err != nil {
		t.Fatal(err)
	}
	return s.SignRaw(t, string(text), claims)
}

// SignRaw signs the header and claims verbatim.
func (s Signer) SignRaw(t testing.TB, header, claims string) string {
	t.Helper()
	signed := segment([]byte(header)) + "." + segment([]byte(claims))
	signature, err := jwt.GetSigningMethod(string(s.Algorithm)).Sign(signed, s.Private)
	if err != nil {
		t.Fatal(err)
	}
	return signed + "." + segment(signature)
}

// Public returns the public key.
func (s Signer) Public() crypto.PublicKey { return s.Private.(crypto.Signer).Public() }

// PEM returns the public key as a PUBLIC KEY block.
func (s Signer) PEM(t testing.TB) []byte {
	t.Helper()
	der, err := x509.MarshalPKIXPublicKey(s.Public())
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
}

// JWK returns the public key as a JWK. For an HMAC signer it returns the secret, which a real
// issuer must never publish.
func (s Signer) JWK(t testing.TB) map[string]any {
	t.Helper()
	k := map[string]any{"alg": string(s.Algorithm), "use": "sig"}
	if s.ID != "" {
		k["kid"] = s.ID
	}
	if secret, ok := s.Private.([]byte); ok {
		k["kty"] = "oct"
		k["k"] = segment(secret)
		return k
	}
	switch p := s.Public().(type) {
	case *rsa.PublicKey:
		k["kty"] = "RSA"
		k["n"] = segment(p.N.Bytes())
		k["e"] = segment(big.NewInt(int64(p.E)).Bytes())
	case *ecdsa.PublicKey:
		point, err := p.Bytes()
		if err != nil {
			t.Fatal(err)
		}
		half := len(point) / 2
		k["kty"] = "EC"
		k["crv"] = p.Params().Name
		k["x"] = segment(point[1 : 1+half])
		k["y"] = segment(point[1+half:])
	case ed25519.PublicKey:
		k["kty"] = "OKP"
		k["crv"] = "Ed25519"
		k["x"] = segment(p)
	}
	return k
}

// Set encodes the keys as a JWK set.
func Set(t testing.TB, keys ...map[string]any) []byte {
	t.Helper()
	text, err := json.Marshal(map[string]any{"keys": keys})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func segment(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }
