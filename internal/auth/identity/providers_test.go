package identity_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

func newVerifierOf(t *testing.T, is identity.Issuer) *identity.Verifier {
	t.Helper()
	is.NoAudience = is.Audience == "" && is.Audiences == nil
	v, err := identity.New(identity.Options{Issuers: []identity.Issuer{is}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = v.Stop(context.Background()) })
	return v
}

func TestWithdrawnKeyIsRejectedAfterRefresh(t *testing.T) {
	signer := jwktest.New(t, jwk.ES256, "k")
	for _, next := range []string{
		`{"keys":[]}`, `{"keys":null}`, `{"keys":[{"kty":"oct","k":"AAAA"}]}`,
		string(jwktest.Set(t, jwktest.New(t, jwk.EdDSA, "other").JWK(t))),
	} {
		synctest.Test(t, func(t *testing.T) {
			var set atomic.Value
			set.Store(jwktest.Set(t, signer.JWK(t)))
			v := newVerifierOf(t, identity.Issuer{Algorithms: []jwk.Algorithm{jwk.ES256}, JWKS: identity.JWKS{URL: "https://id.example.com"}})
			v.SetFetch(func(context.Context) ([]byte, error) { return set.Load().([]byte), nil })
			v.Start()
			token := signer.Sign(t, `{"sub":"a",`+validExp+`}`, nil)
			if _, err := v.Verify(t.Context(), token); err != nil {
				t.Fatal(err)
			}
			set.Store([]byte(next))
			time.Sleep(16 * time.Minute)
			if _, err := v.Verify(t.Context(), token); !errors.Is(err, identity.ErrWrongSignature) {
				t.Errorf("after %s: %v", next, err)
			}
			set.Store(jwktest.Set(t, signer.JWK(t)))
			time.Sleep(time.Minute)
			if _, err := v.Verify(t.Context(), token); err != nil {
				t.Errorf("published again: %v", err)
			}
		})
	}
}

func TestLeewayOverridesDefaultFutureLeeway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, leeway := range []int{5, 120} {
			opts := identity.SharedSecret(secret)
			opts.Leeway = time.Duration(leeway) * time.Second
			v, err := identity.New(opts)
			if err != nil {
				t.Fatal(err)
			}
			for ahead, want := range map[int]error{leeway: nil, leeway + 1: identity.ErrNotYetValid} {
				if _, err := v.Verify(t.Context(), rawToken(`{"alg":"HS256"}`, fmt.Sprintf(`{"sub":"a","iat":%d,%s}`, synctestEpoch+ahead, validExp))); !errors.Is(err, want) {
					t.Errorf("leeway %d s, iat %d s ahead: %v", leeway, ahead, err)
				}
			}
		}
	})
}

func TestAudienceListAndClaim(t *testing.T) {
	is := identity.SharedSecret(secret).Issuers[0]
	is.Audiences, is.AudienceClaim = []string{"web", "mobile"}, "client_id"
	v := newVerifierOf(t, is)
	for claims, want := range map[string]error{
		`"client_id":"mobile"`:                 nil,
		`"client_id":["x","web"],"aud":"x"`:    nil,
		`"client_id":"x","aud":"web"`:          identity.ErrWrongAudience,
		`"client_id":null`:                     identity.ErrWrongAudience,
		`"client_id":""`:                       identity.ErrWrongAudience,
		`"client_id":"x","client_id":"mobile"`: identity.ErrDuplicateClaim,
	} {
		if _, err := v.Verify(t.Context(), rawToken(`{"alg":"HS256"}`, `{"sub":"a","exp":9999999999,`+claims+`}`)); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", claims, err, want)
		}
	}
}

// mockProvider serves a discovery document, replacing "URL" in it with the server's address.
func mockProvider(t *testing.T, document string, set []byte) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/realm/.well-known/openid-configuration":
			fmt.Fprint(w, strings.ReplaceAll(document, "URL", "http://"+r.Host))
		case "/keys":
			_, _ = w.Write(set)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestDiscoveryFindsKeysOfEveryAlgorithm(t *testing.T) {
	var signers []jwktest.Signer
	var published []map[string]any
	rsa := jwktest.New(t, jwk.RS256, "")
	for _, a := range []jwk.Algorithm{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"} {
		s := jwktest.Signer{Algorithm: a, ID: string(a), Private: rsa.Private}
		if a[0] == 'E' {
			s = jwktest.New(t, a, string(a))
		}
		signers, published = append(signers, s), append(published, s.JWK(t))
	}
	name := mockProvider(t, "\ufeff"+`{"issuer":"URL/realm/","jwks_uri":"URL/keys"}`, jwktest.Set(t, published...)) + "/realm/"
	v := newVerifierOf(t, identity.Issuer{Name: name, JWKS: identity.JWKS{Discovery: true}})
	v.Start()
	claims := fmt.Sprintf(`{"iss":%q,"sub":"a","exp":9999999999}`, name)
	for _, s := range signers {
		if _, err := v.Verify(t.Context(), s.Sign(t, claims, nil)); err != nil {
			t.Errorf("%s: %v", s.Algorithm, err)
		}
	}
	if _, err := v.Verify(t.Context(), rawToken(`{"alg":"HS256"}`, claims)); !errors.Is(err, identity.ErrWrongAlgorithm) {
		t.Errorf("HS256: %v", err)
	}
}

func TestInvalidDiscoveryDocumentErrors(t *testing.T) {
	for document, want := range map[string]string{
		`{"issuer":"URL/other","jwks_uri":"URL/keys"}`: "must be exactly the same",
		`{"issuer":"URL/realm"}`:                       "jwks_uri is not a URL",
		`{"issuer":"URL/realm","jwks_uri":"URL/gone"}`: "404",
		`<html>`: "not a single JSON object",
	} {
		is := identity.Issuer{Name: mockProvider(t, document, nil) + "/realm", NoAudience: true, JWKS: identity.JWKS{Discovery: true}}
		if _, _, err := identity.Fetch(t.Context(), is); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", document, err, want)
		}
	}
}
