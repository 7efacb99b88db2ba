//go:build integration

package jwk_test

import (
	"encoding/base64"
	"maps"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

// signers returns a signer for each algorithm.
func signers(t testing.TB) (all []jwktest.Signer) {
	for _, a := range jwk.Algorithms() {
		all = append(all, jwktest.New(t, a, "id-"+string(a)))
	}
	return all
}

func TestKeyVerifiesOnlyMatchingSignatures(t *testing.T) {
	all := signers(t)
	for _, s := range all {
		token := s.Sign(t, `{}`, nil)
		signed, signature := splitSignature(t, token)
		for _, other := range all {
			k := keyOf(t, other)
			for _, a := range jwk.Algorithms() {
				want := other.ID == s.ID && a == s.Algorithm
				if got := k.Verify(a, signed, signature); got != want {
					t.Errorf("a signature of %s with the key of %s as %s: %v", s.Algorithm, other.Algorithm, a, got)
				}
			}
			if k.Verify(s.Algorithm, signed+"x", signature) {
				t.Errorf("%s: another text", s.Algorithm)
			}
		}
	}
}

func splitSignature(t testing.TB, token string) (signed string, signature []byte) {
	t.Helper()
	i := strings.LastIndexByte(token, '.')
	signature, err := base64.RawURLEncoding.DecodeString(token[i+1:])
	if err != nil {
		t.Fatal(err)
	}
	return token[:i], signature
}

func TestKeyEqual(t *testing.T) {
	var keys []*jwk.Key
	for _, s := range signers(t) {
		k, again := keyOf(t, s), keyOf(t, s)
		if !k.Equal(again) {
			t.Errorf("%s: not itself", s.Algorithm)
		}
		keys = append(keys, k)
	}
	s := jwktest.New(t, jwk.ES256, "a")
	named, other := s.JWK(t), maps.Clone(s.JWK(t))
	other["kid"] = "b"
	set, _, err := jwk.ParseSet(jwktest.Set(t, named, other))
	if err != nil {
		t.Fatal(err)
	}
	keys = append(keys, set...)
	for i, k := range keys {
		for j, other := range keys {
			if k.Equal(other) != (i == j) {
				t.Errorf("%d %v and %d %v", i, k.Algorithms(), j, other.Algorithms())
			}
		}
	}
	if got := jwk.FilterByAlgorithm(keys, []jwk.Algorithm{jwk.ES256, jwk.HS384}); len(got) != 4 {
		t.Errorf("%d fit", len(got))
	}
}

func FuzzParseSet(f *testing.F) {
	for _, s := range signers(f) {
		f.Add(jwktest.Set(f, s.JWK(f)))
	}
	f.Add([]byte(`{"keys":[{"kty":"RSA","n":"AA","e":"AQAB"},{"kty":"EC","crv":"P-256","x":"AA","y":"AA"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, _, err := jwk.ParseSet(text)
		if err != nil && len(keys) > 0 {
			t.Fatalf("%d keys, %v", len(keys), err)
		}
		checkKeyInvariants(t, keys)
	})
}
