package identity_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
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
