package identity_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startJWKSServer starts an HTTPS server and returns it with an issuer that uses it.
func startJWKSServer(t testing.TB, handler http.HandlerFunc) (*httptest.Server, identity.Issuer) {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return server, identity.Issuer{
		Name: "id", NoAudience: true, Algorithms: []jwk.Algorithm{jwk.ES256},
		JWKS: identity.JWKS{URL: server.URL + "/private-path", CAFile: writeTempFile(t, "ca.pem", ca)},
	}
}

func TestFetchRejectsInvalidResponses(t *testing.T) {
	s := jwktest.New(t, jwk.ES256, "a")
	set := jwktest.Set(t, s.JWK(t))
	evil := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(set) }))
	defer evil.Close()
	done := make(chan struct{})
	defer close(done)
	for _, c := range []struct {
		name    string
		handler http.HandlerFunc
		wantErr string // error substring; "" for success
	}{
		{"a set", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(set) }, ""},
		{"a page", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("<html>log in first")) }, "not a single JSON object"},
		{"nothing", func(http.ResponseWriter, *http.Request) {}, "not a single JSON object"},
		{"truncated set", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(set[:len(set)/2]) }, "not a single JSON object"},
		{"incomplete body", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100000")
			_, _ = w.Write(set)
		}, "incomplete response"},
		{"endless body", func(w http.ResponseWriter, r *http.Request) {
			for r.Context().Err() == nil {
				if _, err := w.Write(bytes.Repeat([]byte(" "), 64<<10)); err != nil {
					return
				}
			}
		}, "more than 262144 bytes"},
		{"oversized headers", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X", strings.Repeat("x", 1<<20))
			_, _ = w.Write(set)
		}, "headers"},
		{"keys of other algorithms", func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(jwktest.Set(t, jwktest.New(t, jwk.EdDSA, "b").JWK(t)))
		}, "no key supports any of"},
		{"redirect to another host", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, evil.URL, http.StatusFound) }, "HTTP status 302"},
		{"permanent redirect", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/keys", http.StatusPermanentRedirect)
		}, "HTTP status 308"},
		{"a fault", func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, string(set), http.StatusInternalServerError)
		}, "HTTP status 500"},
		{"success status other than 200", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) }, "HTTP status 202"},
		{"stalled body", func(w http.ResponseWriter, r *http.Request) {
			_, _ = w.Write(set[:1])
			_ = http.NewResponseController(w).Flush()
			select {
			case <-r.Context().Done():
			case <-done:
			}
			panic(http.ErrAbortHandler) // otherwise the response completes normally and may beat the deadline
		}, "deadline exceeded"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, is := startJWKSServer(t, c.handler)
			ctx, cancel := context.WithCancel(t.Context())
			if c.wantErr == "deadline exceeded" {
				ctx, cancel = context.WithTimeout(t.Context(), 100*time.Millisecond)
			}
			defer cancel()
			keys, _, err := identity.Fetch(ctx, is)
			switch {
			case c.wantErr == "" && (err != nil || len(keys) != 1):
				t.Errorf("got %d keys, %v", len(keys), err)
			case c.wantErr != "" && (err == nil || !strings.Contains(err.Error(), c.wantErr) || keys != nil):
				t.Errorf("got %d keys, %v, want %q", len(keys), err, c.wantErr)
			case err != nil && strings.Contains(err.Error(), "private-path"):
				t.Errorf("the error shows the path: %v", err)
			}
		})
	}
	t.Run("untrusted certificate", func(t *testing.T) {
		_, is := startJWKSServer(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(set) })
		is.JWKS.CAFile = ""
		_, _ = x509.SystemCertPool() // preload the roots, so that a slow disk does not use up the fetch timeout
		if _, _, err := identity.Fetch(t.Context(), is); err == nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("got %v", err)
		}
		is.JWKS.CAFile = writeTempFile(t, "none.pem", []byte("none"))
		if _, _, err := identity.Fetch(t.Context(), is); err == nil || !strings.Contains(err.Error(), "no PEM certificate") {
			t.Errorf("got %v", err)
		}
	})
}

// Logins must keep working while an issuer publishes a new key and signs with it immediately.
func TestKeyRotationUnderLoad(t *testing.T) {
	type state struct {
		signer jwktest.Signer
		set    []byte // the signer's key and the previous one
	}
	var current atomic.Pointer[state]
	var fetched atomic.Int64 // time of the last fetch, in Unix ns
	_, is := startJWKSServer(t, func(w http.ResponseWriter, _ *http.Request) {
		fetched.Store(time.Now().UnixNano())
		_, _ = w.Write(current.Load().set)
	})
	is.JWKS.Cooldown = identity.MinCooldown
	s := jwktest.New(t, jwk.ES256, "first")
	current.Store(&state{s, jwktest.Set(t, s.JWK(t))})
	v := newVerifier(t, identity.Options{Issuers: []identity.Issuer{is}})
	v.Start()
	defer func() { _ = v.Stop(context.Background()) }()

	ctx, stop := context.WithCancel(t.Context())
	var logins sync.WaitGroup
	var succeeded atomic.Int64
	for range 4 {
		logins.Go(func() {
			for ctx.Err() == nil {
				s := current.Load().signer
				if _, err := v.Verify(t.Context(), s.Sign(t, neverExpiringClaims, nil)); err != nil {
					t.Errorf("token signed with key %s: %v", s.ID, err)
					return
				}
				succeeded.Add(1)
			}
		})
	}
	for _, id := range []string{"second", "third", "fourth"} {
		testkit.Eventually(t, "the cooldown has passed", func() bool {
			return time.Since(time.Unix(0, fetched.Load())) > identity.MinCooldown && succeeded.Load() > 0
		})
		fresh := jwktest.New(t, jwk.ES256, id)
		begin, before := time.Now().UnixNano(), succeeded.Load()
		current.Store(&state{fresh, jwktest.Set(t, fresh.JWK(t), current.Load().signer.JWK(t))})
		testkit.Eventually(t, "tokens are verified after another fetch", func() bool { return fetched.Load() > begin && succeeded.Load() > before+100 })
	}
	stop()
	logins.Wait()
	t.Logf("%d logins over three rotations", succeeded.Load())
}

func TestStopCancelsFetch(t *testing.T) {
	begun, ended := make(chan struct{}, 1), make(chan struct{})
	_, is := startJWKSServer(t, func(_ http.ResponseWriter, r *http.Request) {
		begun <- struct{}{}
		<-r.Context().Done()
		close(ended)
	})
	v := newVerifier(t, identity.Options{Issuers: []identity.Issuer{is}})
	if err := v.Stop(t.Context()); err != nil { // without Start
		t.Error(err)
	}
	v.Start()
	<-begun
	for range 2 {
		if err := v.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}
	<-ended
	if _, err := v.Verify(t.Context(), jwktest.New(t, jwk.ES256, "a").Sign(t, neverExpiringClaims, nil)); err == nil || errors.As(err, new(*identity.TokenError)) {
		t.Errorf("then: %v", err)
	}
}
