package identity_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

// validClaims returns claims that are valid for an hour.
func validClaims(issuer string) string {
	return fmt.Sprintf(`{"iss":%q,"sub":"alice","exp":%d}`, issuer, time.Now().Add(time.Hour).Unix())
}

// writeTempFile writes text to a file that only its owner can read.
func writeTempFile(t testing.TB, name string, text []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// issuerOf returns an issuer named after the signer's algorithm, with the signer's key in a
// file.
func issuerOf(t testing.TB, s jwktest.Signer) identity.Issuer {
	t.Helper()
	is := identity.Issuer{Name: string(s.Algorithm), Algorithms: []jwk.Algorithm{s.Algorithm}}
	if secret, ok := s.Private.([]byte); ok {
		is.SecretFiles = []string{writeTempFile(t, "secret", secret)}
	} else {
		is.PublicKeyFile = writeTempFile(t, "key.pem", s.PEM(t))
	}
	return is
}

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

func TestVerifyRejectsReencodedECDSASignature(t *testing.T) {
	s := jwktest.New(t, jwk.ES256, "")
	v := newVerifier(t, identity.Options{Issuers: []identity.Issuer{issuerOf(t, s)}})
	signed, signature, _ := cutLast(s.Sign(t, validClaims("ES256"), nil))
	for name, other := range map[string]string{
		"in DER":         base64.RawURLEncoding.EncodeToString(append([]byte{0x30, 0x44}, make([]byte, 68)...)),
		"a byte longer":  base64.RawURLEncoding.EncodeToString(append(decode(t, signature), 0)),
		"a byte shorter": base64.RawURLEncoding.EncodeToString(decode(t, signature)[:63]),
	} {
		if _, err := v.Verify(t.Context(), signed+"."+other); !errors.Is(err, identity.ErrWrongSignature) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func decode(t testing.TB, s string) []byte {
	t.Helper()
	b, err := base64.RawURLEncoding.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// An issuer that migrates from a secret to public keys uses both for a while.
func TestIssuerWithSecretAndPublicKeys(t *testing.T) {
	hs, es := jwktest.New(t, jwk.HS256, ""), jwktest.New(t, jwk.ES256, "")
	is := issuerOf(t, hs)
	is.Algorithms = append(is.Algorithms, jwk.ES256)
	is.PublicKeyFile = writeTempFile(t, "key.pem", es.PEM(t))
	v := newVerifier(t, identity.Options{Issuers: []identity.Issuer{is}})
	for _, s := range []jwktest.Signer{hs, es} {
		if _, err := v.Verify(t.Context(), s.Sign(t, validClaims(is.Name), nil)); err != nil {
			t.Errorf("%s: %v", s.Algorithm, err)
		}
	}
	forged := jwktest.Signer{Algorithm: jwk.HS256, Private: es.PEM(t)}
	if _, err := v.Verify(t.Context(), forged.Sign(t, validClaims(is.Name), nil)); !errors.Is(err, identity.ErrWrongSignature) {
		t.Errorf("the public key as a secret: %v", err)
	}
}

func TestUserClaimOptions(t *testing.T) {
	claims := func(user string) string {
		return fmt.Sprintf(`{"sub":"x","id":%s,"exp":%d}`, user, time.Now().Add(time.Hour).Unix())
	}
	for _, c := range []struct {
		claim   string
		numbers bool
		user    string
		want    string
		err     error
	}{
		{"", false, `"a"`, "x", nil},
		{"id", false, `"a"`, "a", nil},
		{"id", false, `42`, "", identity.ErrUserNotString},
		{"id", true, `42`, "42", nil},
		{"id", true, `-42`, "-42", nil},
		{"id", true, `0`, "0", nil},
		{"id", true, `"42"`, "42", nil},
		{"id", true, `12345678901234567890123`, "12345678901234567890123", nil},
		{"id", true, `42.0`, "", identity.ErrUserNotString},
		{"id", true, `4e1`, "", identity.ErrUserNotString},
		{"id", true, `-0`, "", identity.ErrUserNotString},
		{"id", true, `true`, "", identity.ErrUserNotString},
		{"id", true, `null`, "", identity.ErrMissingUser},
		{"id", true, strings.Repeat("1", 257), "", identity.ErrBadUser},
		{"none", false, `"a"`, "", identity.ErrMissingUser},
		{"ID", false, `"a"`, "", identity.ErrMissingUser},
	} {
		opts := identity.SharedSecret(secret)
		opts.Issuers[0].UserClaim, opts.Issuers[0].UserClaimNumbers = c.claim, c.numbers
		got, err := newVerifier(t, opts).Verify(t.Context(), rawToken(`{"alg":"HS256"}`, claims(c.user)))
		if string(got.User) != c.want || !errors.Is(err, c.err) {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}

func TestRSAKeyIsLimitedToConfiguredAlgorithms(t *testing.T) {
	rs := jwktest.New(t, jwk.RS256, "")
	ps := jwktest.Signer{Algorithm: jwk.PS256, Private: rs.Private}
	v := newVerifier(t, identity.Options{Issuers: []identity.Issuer{issuerOf(t, rs)}})
	if _, err := v.Verify(t.Context(), ps.Sign(t, validClaims("RS256"), nil)); !errors.Is(err, identity.ErrWrongAlgorithm) {
		t.Errorf("PS256 with the key of RS256: %v", err)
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
