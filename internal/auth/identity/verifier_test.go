package identity_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
	"github.com/statuswire/statuswire/status"
)

var secret = []byte("0123456789abcdef0123456789abcdef")

// verifierRules holds the claim requirements of a shared-secret verifier.
type verifierRules struct {
	Issuer, Audience string
	Leeway           time.Duration
}

func verifier(t testing.TB, r verifierRules) *identity.Verifier {
	t.Helper()
	opts := identity.SharedSecret(secret)
	opts.Leeway = r.Leeway
	opts.Issuers[0].Name, opts.Issuers[0].Audience = r.Issuer, r.Audience
	return newVerifier(t, opts)
}

func newVerifier(t testing.TB, opts identity.Options) *identity.Verifier {
	t.Helper()
	v, err := identity.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func sign(t testing.TB, method jwt.SigningMethod, key any, claims jwt.MapClaims) string {
	t.Helper()
	token, err := jwt.NewWithClaims(method, claims).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func rawToken(header, claims string) string {
	signed := base64.RawURLEncoding.EncodeToString([]byte(header)) + "." + base64.RawURLEncoding.EncodeToString([]byte(claims))
	signature, err := jwt.SigningMethodHS256.Sign(signed, secret)
	if err != nil {
		panic(err)
	}
	return signed + "." + base64.RawURLEncoding.EncodeToString(signature)
}

func TestVerifyAcceptsIssuedTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := verifier(t, verifierRules{})
		for _, user := range []status.UserID{"alice", "auth0|5f7", "Zoë <z@example.com>", status.UserID(strings.Repeat("x", status.MaxUserIDBytes))} {
			token, err := identity.Issue(secret, user, time.Hour, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			got, err := v.Verify(t.Context(), token)
			if err != nil {
				t.Fatalf("%q: %v", user, err)
			}
			if got.User != user || !got.Expires.Equal(time.Now().Add(time.Hour)) {
				t.Errorf("%q: got %+v at %v", user, got, time.Now())
			}
		}
	})
}

func TestVerifyRejectsAtExactExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		strict, lenient := verifier(t, verifierRules{}), verifier(t, verifierRules{Leeway: 10 * time.Second})
		token, err := identity.Issue(secret, "alice", time.Minute, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute - time.Nanosecond)
		if _, err := strict.Verify(t.Context(), token); err != nil {
			t.Errorf("just before expiry: %v", err)
		}
		time.Sleep(time.Nanosecond)
		if _, err := strict.Verify(t.Context(), token); !errors.Is(err, identity.ErrExpired) {
			t.Errorf("at expiry: %v", err)
		}
		got, err := lenient.Verify(t.Context(), token)
		if err != nil || !got.Expires.Equal(time.Now().Add(10*time.Second)) {
			t.Errorf("within the leeway: %+v, %v", got, err)
		}
		time.Sleep(10 * time.Second)
		if _, err := lenient.Verify(t.Context(), token); !errors.Is(err, identity.ErrExpired) {
			t.Errorf("after the leeway: %v", err)
		}
	})
}

func TestVerifyReturnsSpecificErrors(t *testing.T) {
	const user = "secret-user-name"
	now := time.Now()
	later, before := now.Add(time.Hour).Unix(), now.Add(-time.Hour).Unix()
	hs := jwt.SigningMethodHS256
	good := jwt.MapClaims{"sub": user, "exp": later}
	header := `{"alg":"HS256","typ":"JWT"}`
	tests := []struct {
		name  string
		opts  verifierRules
		token string
		want  *identity.TokenError
	}{
		{"no token", verifierRules{}, "", identity.ErrEmpty},
		{"a token beyond 64 KiB", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": user, "exp": later, "x": strings.Repeat("x", 50_000)}), identity.ErrTooLong},
		{"no JWT at all", verifierRules{}, user, identity.ErrMalformed},
		{"two parts", verifierRules{}, "eyJhbGciOiJIUzI1NiJ9." + user, identity.ErrMalformed},
		{"four parts", verifierRules{}, sign(t, hs, secret, good) + ".x", identity.ErrMalformed},
		{"a header that is no JSON", verifierRules{}, rawToken(`{`, `{}`), identity.ErrBadHeader},
		{"claims that are no object", verifierRules{}, rawToken(header, `[]`), identity.ErrBadClaims},
		{"an exp that is a string", verifierRules{}, rawToken(header, `{"sub":"a","exp":"tomorrow"}`), identity.ErrBadExpiry},
		{"a critical extension", verifierRules{}, rawToken(`{"alg":"HS256","crit":["b64"],"b64":false}`, fmt.Sprintf(`{"sub":%q,"exp":%d}`, user, later)), identity.ErrCritical},
		{"padding after the signature", verifierRules{}, sign(t, hs, secret, good) + "=", identity.ErrMalformed},
		{"algorithm none", verifierRules{}, sign(t, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, good), identity.ErrWrongAlgorithm},
		{"algorithm none in capitals", verifierRules{}, rawToken(`{"alg":"NONE"}`, fmt.Sprintf(`{"sub":%q,"exp":%d}`, user, later)), identity.ErrWrongAlgorithm},
		{"no algorithm", verifierRules{}, rawToken(`{}`, fmt.Sprintf(`{"sub":%q,"exp":%d}`, user, later)), identity.ErrWrongAlgorithm},
		{"HS384 with the right secret", verifierRules{}, sign(t, jwt.SigningMethodHS384, secret, good), identity.ErrWrongAlgorithm},
		{"HS512 with the right secret", verifierRules{}, sign(t, jwt.SigningMethodHS512, secret, good), identity.ErrWrongAlgorithm},
		{"another secret", verifierRules{}, sign(t, hs, []byte("ffffffffffffffffffffffffffffffff"), good), identity.ErrWrongSignature},
		{"wrong signature takes precedence over expiry", verifierRules{}, sign(t, hs, []byte("f"), jwt.MapClaims{"sub": user, "exp": before}), identity.ErrWrongSignature},
		{"an empty signature", verifierRules{}, strings.TrimRight(sign(t, hs, secret, good), "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"), identity.ErrWrongSignature},
		{"expired", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": user, "exp": before}), identity.ErrExpired},
		{"the first second of 1970", verifierRules{}, rawToken(header, fmt.Sprintf(`{"sub":%q,"exp":0}`, user)), identity.ErrExpired},
		{"no exp", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": user}), identity.ErrMissingExpiry},
		{"nbf in an hour", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": user, "exp": later, "nbf": later}), identity.ErrNotYetValid},
		{"iat in an hour", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": user, "exp": later, "iat": later}), identity.ErrNotYetValid},
		{"no sub", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"exp": later}), identity.ErrMissingUser},
		{"an empty sub", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": "", "exp": later}), identity.ErrMissingUser},
		{"a sub with a line break", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": user + "\r\nPUB x 0", "exp": later}), identity.ErrBadUser},
		{"a sub of 257 bytes", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": strings.Repeat("x", 257), "exp": later}), identity.ErrBadUser},
		{"another issuer", verifierRules{Issuer: "app"}, sign(t, hs, secret, jwt.MapClaims{"sub": user, "exp": later, "iss": "evil"}), identity.ErrUnknownIssuer},
		{"no issuer", verifierRules{Issuer: "app"}, sign(t, hs, secret, good), identity.ErrUnknownIssuer},
		{"another audience", verifierRules{Audience: "us"}, sign(t, hs, secret, jwt.MapClaims{"sub": user, "exp": later, "aud": "them"}), identity.ErrWrongAudience},
		{"an audience that the settings do not name", verifierRules{}, sign(t, hs, secret, jwt.MapClaims{"sub": user, "exp": later, "aud": []string{"them"}}), identity.ErrUnexpectedAudience},
		{"no audience", verifierRules{Audience: "us"}, sign(t, hs, secret, good), identity.ErrWrongAudience},
		{"right issuer, no audience", verifierRules{Issuer: "app", Audience: "us"}, sign(t, hs, secret, jwt.MapClaims{"sub": user, "exp": later, "iss": "app"}), identity.ErrWrongAudience},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := verifier(t, tt.opts).Verify(t.Context(), tt.token)
			if !errors.Is(err, tt.want) {
				t.Errorf("got %+v, %v, want %v", got, err, tt.want)
			}
			if got != (identity.Identity{}) {
				t.Errorf("a rejected token returned the identity %+v", got)
			}
			checkNoTokenLeak(t, err, tt.token)
		})
	}
}

// checkNoTokenLeak fails the test if the error contains any part of the token or its claims.
func checkNoTokenLeak(t testing.TB, err error, token string) {
	t.Helper()
	text := fmt.Sprintf("%v %+v %#v", err, err, err)
	parts := append(strings.Split(token, "."), "secret-user-name", "PUB x", "evil", "them", string(secret))
	for _, part := range parts {
		if len(part) > 2 && strings.Contains(text, part) {
			t.Errorf("the error shows %q of the token: %s", part, text)
		}
	}
	for cause := errors.Unwrap(err); cause != nil; cause = errors.Unwrap(cause) {
		t.Errorf("the error carries a cause that may quote the token: %v", cause)
	}
}

func TestVerifyAcceptsAnyListedAudience(t *testing.T) {
	v := verifier(t, verifierRules{Issuer: "app", Audience: "us"})
	listed := sign(t, jwt.SigningMethodHS256, secret, jwt.MapClaims{"sub": "a", "exp": time.Now().Add(time.Hour).Unix(), "iss": "app", "aud": []string{"them", "us"}})
	if got, err := v.Verify(t.Context(), listed); err != nil || got.User != "a" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestIssueRejectsInvalidArguments(t *testing.T) {
	now := time.Now()
	for name, issue := range map[string]func() (string, error){
		"a short secret":    func() (string, error) { return identity.Issue(secret[:8], "alice", time.Hour, now) },
		"no user":           func() (string, error) { return identity.Issue(secret, "", time.Hour, now) },
		"a bad user":        func() (string, error) { return identity.Issue(secret, "a\x00b", time.Hour, now) },
		"no time to live":   func() (string, error) { return identity.Issue(secret, "alice", 0, now) },
		"negative ttl":      func() (string, error) { return identity.Issue(secret, "alice", -time.Hour, now) },
		"half a second ttl": func() (string, error) { return identity.Issue(secret, "alice", time.Second/2, now) },
	} {
		if token, err := issue(); err == nil {
			t.Errorf("%s: got %q", name, token)
		}
	}
}

// allTokenErrors lists every TokenError. The first eight are for tokens without a valid
// signature.
var allTokenErrors = []*identity.TokenError{
	identity.ErrEmpty, identity.ErrTooLong, identity.ErrMalformed, identity.ErrBadHeader, identity.ErrCritical,
	identity.ErrWrongAlgorithm, identity.ErrUnknownIssuer, identity.ErrWrongSignature,
	identity.ErrBadClaims, identity.ErrDuplicateClaim, identity.ErrBadExpiry, identity.ErrBadNotBefore, identity.ErrBadIssuedAt,
	identity.ErrBadIssuer, identity.ErrBadAudience, identity.ErrBadID, identity.ErrWrongType,
	identity.ErrExpired, identity.ErrNotYetValid, identity.ErrMissingExpiry,
	identity.ErrMissingUser, identity.ErrUserNotString, identity.ErrBadUser, identity.ErrWrongAudience, identity.ErrUnexpectedAudience,
}

func TestTokenErrorSignedFlag(t *testing.T) {
	for i, tokenErr := range allTokenErrors {
		if tokenErr.Signed != (i >= 8) {
			t.Errorf("%v: signed is %v", tokenErr, tokenErr.Signed)
		}
	}
}

func FuzzVerify(f *testing.F) {
	v := verifier(f, verifierRules{})
	claims := jwt.MapClaims{"sub": "secret-user-name", "exp": int64(math.MaxInt32)}
	good := sign(f, jwt.SigningMethodHS256, secret, claims)
	f.Add(good)
	f.Add(sign(f, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, claims))
	f.Add(rawToken(`{"alg":"HS256"}`, `{"sub":"a","exp":1e300,"aud":[1]}`))
	for _, claims := range []string{
		`{"sub":"a","Sub":"b","exp":1e9}`, `{"sub":"a","sub":"b"}`, `{"sub":7}`, `{"sub":"a","exp":2147483647.5,"aud":["x"],"jti":"1","iss":"i","nbf":0,"iat":0}`,
	} {
		f.Add(rawToken(`{"alg":"HS256","typ":"at+jwt"}`, claims))
	}
	f.Add(rawToken(`{"alg":"HS256","alg":"none"}`, `{}`))
	f.Add("..")
	f.Add("")
	f.Fuzz(func(t *testing.T, token string) {
		got, err := v.Verify(context.Background(), token)
		if err == nil {
			// An accepted token must be signed with the secret.
			signed, signature, _ := cutLast(token)
			want, _ := jwt.SigningMethodHS256.Sign(signed, secret)
			if signature != base64.RawURLEncoding.EncodeToString(want) {
				t.Fatalf("a token without a valid signature was accepted as %+v", got)
			}
			return
		}
		if !slices.ContainsFunc(allTokenErrors, func(fixed *identity.TokenError) bool { return err == error(fixed) }) {
			t.Fatalf("error %v is not one of the fixed errors", err)
		}
	})
}

func cutLast(token string) (signed, signature string, ok bool) {
	i := strings.LastIndexByte(token, '.')
	if i < 0 {
		return "", "", false
	}
	return token[:i], token[i+1:], true
}

// BenchmarkVerify measures uncached verification for each algorithm, and cached verification.
func BenchmarkVerify(b *testing.B) {
	verify := func(b *testing.B, v *identity.Verifier, token string, uncached bool) {
		b.ReportAllocs()
		for b.Loop() {
			if uncached {
				v.ClearCache()
			}
			if _, err := v.Verify(b.Context(), token); err != nil {
				b.Fatal(err)
			}
		}
	}
	for _, a := range jwk.Algorithms() {
		s := jwktest.New(b, a, "")
		v := newVerifier(b, identity.Options{Issuers: []identity.Issuer{issuerOf(b, s)}})
		token := s.Sign(b, validClaims(string(a)), nil)
		b.Run("first/"+string(a), func(b *testing.B) { verify(b, v, token, true) })
		if a == jwk.HS256 || a == jwk.RS256 {
			b.Run("again/"+string(a), func(b *testing.B) { verify(b, v, token, false) })
		}
	}
}
