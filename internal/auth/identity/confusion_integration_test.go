//go:build integration

package identity_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

func TestVerifyRejectsAlgorithmConfusion(t *testing.T) {
	var signers []jwktest.Signer
	var opts identity.Options
	for _, a := range jwk.Algorithms() {
		s := jwktest.New(t, a, "")
		signers, opts.Issuers = append(signers, s), append(opts.Issuers, issuerOf(t, s))
	}
	v := newVerifier(t, opts)
	p521, err := ecdsa.GenerateKey(elliptic.P521(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range signers {
		t.Run(string(s.Algorithm), func(t *testing.T) {
			issuer, claims := string(s.Algorithm), validClaims(string(s.Algorithm))
			token := s.Sign(t, claims, nil)
			if ident, err := v.Verify(t.Context(), token); err != nil || ident.User != "alice" {
				t.Fatalf("valid token: %+v, %v", ident, err)
			}
			signed, signature, _ := cutLast(token)
			head, _, _ := strings.Cut(token, ".")
			wantRejected := func(name, token string, want *identity.TokenError) {
				t.Helper()
				if ident, err := v.Verify(t.Context(), token); !errors.Is(err, want) || ident != (identity.Identity{}) {
					t.Errorf("%s: %+v, %v, want %v", name, ident, err, want)
				}
			}
			headerFor := func(a jwk.Algorithm) string { return fmt.Sprintf(`{"alg":%q}`, a) }
			seg := base64.RawURLEncoding.EncodeToString

			for _, none := range []string{"none", "None", "NONE", "nOnE", ""} {
				wantRejected("algorithm "+none, seg([]byte(headerFor(jwk.Algorithm(none))))+"."+seg([]byte(claims))+".", identity.ErrWrongAlgorithm)
			}
			wantRejected("no signature", signed+".", identity.ErrWrongSignature)
			wantRejected("a signature over other claims", head+"."+seg([]byte(strings.Replace(claims, "alice", "admin", 1)))+"."+signature, identity.ErrWrongSignature)
			wantRejected("zeroes for a signature", signed+"."+seg(make([]byte, 96)), identity.ErrWrongSignature)
			wantRejected("a signature of 48 KiB", signed+"."+seg(make([]byte, 48<<10)), identity.ErrTooLong)
			wantRejected("another key of the kind", jwktest.New(t, s.Algorithm, "").Sign(t, claims, nil), identity.ErrWrongSignature)

			for _, other := range signers {
				if other.Algorithm == s.Algorithm {
					continue
				}
				// The right key, but an issuer with another algorithm.
				wantRejected("signed as "+issuer+" for "+string(other.Algorithm), s.Sign(t, validClaims(string(other.Algorithm)), nil), identity.ErrWrongAlgorithm)
				// The right algorithm in the header, but another type of key.
				wantRejected("named as "+issuer+", signed with "+string(other.Algorithm), other.SignRaw(t, headerFor(s.Algorithm), claims), identity.ErrWrongSignature)
			}
			if !s.Algorithm.Symmetric() {
				// The public key used as an HMAC secret.
				for _, a := range []jwk.Algorithm{jwk.HS256, jwk.HS384, jwk.HS512} {
					forged := jwktest.Signer{Algorithm: a, Private: s.PEM(t)}
					wantRejected("the public key as a secret of "+string(a), forged.Sign(t, claims, nil), identity.ErrWrongAlgorithm)
					wantRejected("the same for an issuer with a secret", forged.Sign(t, validClaims(string(a)), nil), identity.ErrWrongSignature)
				}
				// Keys supplied by the token itself.
				evil := jwktest.New(t, s.Algorithm, "evil")
				for name, value := range map[string]any{
					"jwk": evil.JWK(t), "jku": "https://evil.example.com/keys", "x5u": "https://evil.example.com/chain",
					"x5c": []string{"AAAA"}, "kid": "../../../../dev/null",
				} {
					wantRejected("its own key in "+name, evil.Sign(t, claims, map[string]any{name: value}), identity.ErrWrongSignature)
				}
			}
			wantRejected("a wrong curve", (jwktest.Signer{Algorithm: "ES512", Private: p521}).SignRaw(t, headerFor(s.Algorithm), claims), identity.ErrWrongSignature)
			if s.Algorithm != jwk.ES512 {
				wantRejected("another curve", (jwktest.Signer{Algorithm: jwk.ES512, Private: p521}).Sign(t, claims, nil), identity.ErrWrongAlgorithm)
			}

			wantRejected("crit", s.Sign(t, claims, map[string]any{"crit": []string{"exp"}}), identity.ErrCritical)
			wantRejected("b64 false", s.Sign(t, claims, map[string]any{"crit": []string{"b64"}, "b64": false}), identity.ErrCritical)
			wantRejected("alg twice", s.SignRaw(t, `{"alg":"none",`+headerFor(s.Algorithm)[1:], claims), identity.ErrBadHeader)
			wantRejected("alg in capitals", s.SignRaw(t, fmt.Sprintf(`{"ALG":%q}`, s.Algorithm), claims), identity.ErrWrongAlgorithm)
			wantRejected("a header of 9 KiB", s.Sign(t, claims, map[string]any{"x": strings.Repeat("x", 9<<10)}), identity.ErrBadHeader)
			wantRejected("of another type", s.Sign(t, claims, map[string]any{"typ": "logout+jwt"}), identity.ErrWrongType)
			wantRejected("iss twice", s.Sign(t, `{"iss":"x",`+claims[1:], nil), identity.ErrUnknownIssuer)
			wantRejected("sub twice", s.Sign(t, `{"sub":"x",`+claims[1:], nil), identity.ErrUnknownIssuer)
			wantRejected("no issuer", s.Sign(t, strings.Replace(claims, "iss", "ISS", 1), nil), identity.ErrUnknownIssuer)
			wantRejected("an unknown issuer", s.Sign(t, validClaims("evil"), nil), identity.ErrUnknownIssuer)
			wantRejected("claims that are no object", s.Sign(t, `[]`, nil), identity.ErrUnknownIssuer)

			// Key hints in the header are ignored if the signature is valid.
			for name, value := range map[string]any{"jku": "https://x.example.com", "x5t": "x", "jwk": map[string]any{}, "kid": "of the issuer's own"} {
				if _, err := v.Verify(t.Context(), s.Sign(t, claims, map[string]any{name: value})); err != nil {
					t.Errorf("valid signature with %s: %v", name, err)
				}
			}
		})
	}
}

func FuzzVerifyMultipleIssuers(f *testing.F) {
	var opts identity.Options
	signed := map[string]bool{}
	for _, a := range jwk.Algorithms() {
		s := jwktest.New(f, a, "k")
		opts.Issuers = append(opts.Issuers, issuerOf(f, s))
		for _, issuer := range []jwk.Algorithm{a, jwk.HS256} {
			token := s.Sign(f, validClaims(string(issuer)), nil)
			signed[token] = true
			f.Add(token)
		}
	}
	v := newVerifier(f, opts)
	f.Fuzz(func(t *testing.T, token string) {
		if ident, err := v.Verify(t.Context(), token); err == nil && !signed[token] {
			t.Fatalf("unsigned token %q was accepted as %+v", token, ident)
		} else if err != nil && !slices.ContainsFunc(allTokenErrors, func(fixed *identity.TokenError) bool { return err == error(fixed) }) {
			t.Fatalf("error %v is not one of the fixed errors", err)
		}
	})
}
