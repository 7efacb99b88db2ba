package identity_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

const unexpiredClaims = `{"sub":"a","exp":4102444800}`

func verifyWithKey(t *testing.T, key map[string]any, token string, algorithms ...jwk.Algorithm) error {
	t.Helper()
	v := newVerifierOf(t, identity.Issuer{Algorithms: algorithms, JWKS: identity.JWKS{URL: "https://id.example.com"}})
	v.SetFetch(func(context.Context) ([]byte, error) { return jwktest.Set(t, key), nil })
	v.Start()
	_, err := v.Verify(t.Context(), token)
	return err
}

func TestKeysAreAcceptedAsProvidersSpellThem(t *testing.T) {
	t.Parallel()
	unpadded := base64.RawURLEncoding.EncodeToString
	for _, a := range []jwk.Algorithm{jwk.RS256, jwk.ES256, jwk.ES512, jwk.EdDSA} {
		spellings := map[string]func([]byte) string{"padding": base64.URLEncoding.EncodeToString, "standard base64": base64.StdEncoding.EncodeToString}
		if a != jwk.EdDSA { // its key is not a number
			spellings["a sign byte"] = func(n []byte) string { return unpadded(append([]byte{0}, n...)) }
			spellings["no leading zeros"] = func(n []byte) string { return unpadded(bytes.TrimLeft(n, "\x00")) }
		}
		signer := jwktest.New(t, a, "k")
		for name, spell := range spellings {
			key := signer.JWK(t)
			for _, member := range []string{"n", "e", "x", "y"} {
				if text, ok := key[member].(string); ok {
					key[member] = spell(decode(t, text))
				}
			}
			if err := verifyWithKey(t, key, signer.Sign(t, unexpiredClaims, nil), a); err != nil {
				t.Errorf("%s with %s: %v", a, name, err)
			}
		}
	}
}

func TestEd25519IsAnotherNameForEdDSA(t *testing.T) {
	t.Parallel()
	signer := jwktest.New(t, jwk.EdDSA, "k")
	names := []jwk.Algorithm{"EdDSA", "Ed25519"}
	for _, inToken := range names {
		token := signer.Sign(t, unexpiredClaims, map[string]any{"alg": inToken})
		for _, inKey := range names {
			key := signer.JWK(t)
			key["alg"] = inKey
			for _, configured := range [][]jwk.Algorithm{names[:1], names[1:], names} {
				if err := verifyWithKey(t, key, token, configured...); err != nil {
					t.Errorf("token %s, key %s, settings %v: %v", inToken, inKey, configured, err)
				}
			}
			if verifyWithKey(t, key, token, jwk.ES256) == nil {
				t.Errorf("%s is accepted although the settings allow only ES256", inToken)
			}
		}
	}
}
