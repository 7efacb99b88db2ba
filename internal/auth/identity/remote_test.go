package identity_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// provider publishes keys in memory, because the synctest clock does not advance during network
// I/O.
type provider struct {
	mu      sync.Mutex
	set     []byte
	err     error
	hang    bool // block until the fetch is canceled
	fetches []time.Time
}

func (p *provider) read(ctx context.Context) ([]byte, error) {
	p.mu.Lock()
	p.fetches = append(p.fetches, time.Now())
	set, err, hang := p.set, p.err, p.hang
	p.mu.Unlock()
	if hang {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return set, err
}

func (p *provider) publish(t testing.TB, keys ...jwktest.Signer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []map[string]any
	for _, k := range keys {
		all = append(all, k.JWK(t))
	}
	p.set, p.err, p.hang = jwktest.Set(t, all...), nil, false
}

func (p *provider) fail(err error, hang bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err, p.hang = err, hang
}

func (p *provider) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.fetches)
}

var testJWKS = identity.JWKS{URL: "https://id.example.com/keys", Refresh: 15 * time.Minute, Cooldown: 10 * time.Second, MaxStale: time.Hour}

// startRemoteVerifier starts a verifier that fetches its keys from the provider.
func startRemoteVerifier(t testing.TB, p *provider) *identity.Verifier {
	t.Helper()
	v := newVerifier(t, identity.Options{Issuers: []identity.Issuer{{Name: "id", NoAudience: true, Algorithms: []jwk.Algorithm{jwk.ES256, jwk.RS256}, JWKS: testJWKS}}})
	v.SetFetch(p.read)
	v.Start()
	t.Cleanup(func() { _ = v.Stop(context.Background()) })
	return v
}

// isTransient reports whether err is an error other than a *TokenError.
func isTransient(err error) bool { return err != nil && !errors.As(err, new(*identity.TokenError)) }

// neverExpiringClaims are valid until the year 9999.
const neverExpiringClaims = `{"iss":"id","sub":"alice","exp":253402300799}`

// An unauthenticated client can put any key id in a token.
func TestUnknownKeysCauseOneFetchPerCooldown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := &provider{}, jwktest.New(t, jwk.ES256, "a")
		p.publish(t, s)
		v := startRemoteVerifier(t, p)
		synctest.Wait()
		if p.count() != 1 {
			t.Fatalf("%d fetches at the start", p.count())
		}
		var tokens []string
		for i := range 1000 {
			tokens = append(tokens, jwktest.New(t, jwk.ES256, fmt.Sprint("unknown ", i)).Sign(t, neverExpiringClaims, nil))
		}
		const cooldowns = 6
		begin := time.Now()
		for range cooldowns {
			time.Sleep(testJWKS.Cooldown)
			var logins sync.WaitGroup
			for _, token := range tokens {
				logins.Go(func() {
					if _, err := v.Verify(t.Context(), token); !errors.Is(err, identity.ErrWrongSignature) && !isTransient(err) {
						t.Errorf("got %v", err)
					}
				})
			}
			logins.Wait()
			if _, err := v.Verify(t.Context(), s.Sign(t, neverExpiringClaims, nil)); err != nil {
				t.Errorf("valid token during the flood: %v", err)
			}
		}
		if got, maxFetches := p.count()-1, int(time.Since(begin)/testJWKS.Cooldown)+1; got < cooldowns || got > maxFetches {
			t.Errorf("%d fetches in %v", got, time.Since(begin))
		}
		for i := range p.fetches[1:] {
			if interval := p.fetches[i+1].Sub(p.fetches[i]); interval < testJWKS.Cooldown {
				t.Errorf("%v between two fetches", interval)
			}
		}
	})
}

func TestUnknownKeyIDTriggersFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, old, fresh := &provider{}, jwktest.New(t, jwk.ES256, "old"), jwktest.New(t, jwk.RS256, "fresh")
		p.publish(t, old)
		v := startRemoteVerifier(t, p)
		time.Sleep(testJWKS.Cooldown)
		p.publish(t, old, fresh)
		if ident, err := v.Verify(t.Context(), fresh.Sign(t, neverExpiringClaims, nil)); err != nil || ident.User != "alice" {
			t.Fatalf("first token with the new key: %+v, %v", ident, err)
		}
		third := jwktest.New(t, jwk.ES256, "third")
		p.publish(t, fresh, third)
		token := third.Sign(t, neverExpiringClaims, nil)
		if _, err := v.Verify(t.Context(), token); !errors.Is(err, identity.ErrNotYetKnown) {
			t.Errorf("within the cooldown: %v", err)
		}
		if _, err := v.Verify(identity.WithoutKeyFetchWait(t.Context()), token); !errors.Is(err, identity.ErrNotYetKnown) {
			t.Errorf("within the cooldown, without waiting: %v", err)
		}
		time.Sleep(testJWKS.Cooldown)
		synctest.Wait() // the earlier non-waiting call scheduled this fetch
		if _, err := v.Verify(identity.WithoutKeyFetchWait(t.Context()), token); err != nil {
			t.Errorf("after the cooldown: %v", err)
		}
		if _, err := v.Verify(t.Context(), old.Sign(t, neverExpiringClaims, nil)); err == nil {
			t.Error("the withdrawn key is still accepted")
		}
	})
}

// A client that retries several times per cooldown must not get transient errors forever.
func TestRepeatedUnknownKeyIsEventuallyRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{}
		p.publish(t, jwktest.New(t, jwk.ES256, "a"))
		v := startRemoteVerifier(t, p)
		synctest.Wait()
		token := jwktest.New(t, jwk.ES256, "ended").Sign(t, neverExpiringClaims, nil)
		time.Sleep(time.Millisecond) // avoid coinciding with the end of a cooldown
		for range 30 {
			if _, err := v.Verify(t.Context(), token); errors.Is(err, identity.ErrWrongSignature) {
				return
			}
			time.Sleep(testJWKS.Cooldown / 10)
		}
		t.Error("got only transient errors for three cooldowns")
	})
}

// A cached token must not outlive the key that verified it.
func TestRemovedKeyInvalidatesCachedTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, old, fresh := &provider{}, jwktest.New(t, jwk.ES256, "old"), jwktest.New(t, jwk.ES256, "fresh")
		p.publish(t, old, fresh)
		v := startRemoteVerifier(t, p)
		tokens := []string{old.Sign(t, neverExpiringClaims, nil), fresh.Sign(t, neverExpiringClaims, nil)}
		for _, token := range tokens {
			if _, err := v.Verify(t.Context(), token); err != nil {
				t.Fatal(err)
			}
		}
		p.publish(t, fresh)
		time.Sleep(testJWKS.Refresh)
		synctest.Wait()
		if _, err := v.Verify(identity.WithoutKeyFetchWait(t.Context()), tokens[0]); !isTransient(err) {
			t.Errorf("removed key, before a new fetch: %v", err)
		}
		if _, err := v.Verify(t.Context(), tokens[1]); err != nil {
			t.Errorf("remaining key: %v", err)
		}
		time.Sleep(testJWKS.Cooldown)
		synctest.Wait()
		time.Sleep(testJWKS.Cooldown)
		if _, err := v.Verify(t.Context(), tokens[0]); !errors.Is(err, identity.ErrWrongSignature) {
			t.Errorf("removed key: %v", err)
		}
		p.publish(t, old, fresh)
		time.Sleep(testJWKS.Refresh)
		synctest.Wait()
		if _, err := v.Verify(t.Context(), tokens[0]); err != nil {
			t.Errorf("restored key: %v", err)
		}
	})
}

func TestCachedKeySetExpiresAfterMaxStale(t *testing.T) {
	for name, hang := range map[string]bool{"it refuses": false, "it hangs": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, s := &provider{}, jwktest.New(t, jwk.ES256, "a")
				p.publish(t, s)
				v := startRemoteVerifier(t, p)
				synctest.Wait()
				p.fail(errors.New("no"), hang)
				begin, token := time.Now(), s.Sign(t, neverExpiringClaims, nil)
				for time.Since(begin) < testJWKS.MaxStale {
					if _, err := v.Verify(t.Context(), token); err != nil {
						t.Fatalf("after %v: %v", time.Since(begin), err)
					}
					time.Sleep(time.Minute)
				}
				time.Sleep(testJWKS.Cooldown + identity.FetchTimeout)
				if _, err := v.Verify(identity.WithoutKeyFetchWait(t.Context()), token); !isTransient(err) {
					t.Errorf("after %v: %v", time.Since(begin), err)
				}
				p.publish(t, s)
				time.Sleep(testJWKS.Cooldown + identity.FetchTimeout)
				if _, err := v.Verify(t.Context(), token); err != nil {
					t.Errorf("after recovery: %v", err)
				}
			})
		})
	}
}

func TestIssuerDownAtStartIsTransientError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := &provider{}, jwktest.New(t, jwk.ES256, "a")
		p.fail(errors.New("no"), false)
		v := startRemoteVerifier(t, p)
		for range 3 {
			if _, err := v.Verify(t.Context(), s.Sign(t, neverExpiringClaims, nil)); !isTransient(err) {
				t.Errorf("got %v", err)
			}
			time.Sleep(testJWKS.Cooldown)
		}
		p.publish(t, s)
		time.Sleep(testJWKS.Cooldown)
		synctest.Wait()
		if _, err := v.Verify(identity.WithoutKeyFetchWait(t.Context()), s.Sign(t, neverExpiringClaims, nil)); err != nil {
			t.Errorf("after recovery: %v", err)
		}
	})
}

func TestPendingFetchBlocksOnlyUnknownKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := &provider{}, jwktest.New(t, jwk.ES256, "a")
		p.publish(t, s)
		v := startRemoteVerifier(t, p)
		time.Sleep(testJWKS.Cooldown)
		p.fail(nil, true)
		unknown, late := jwktest.New(t, jwk.ES256, "b").Sign(t, neverExpiringClaims, nil), make(chan error)
		go func() {
			_, err := v.Verify(t.Context(), unknown)
			late <- err
		}()
		synctest.Wait()
		begin := time.Now()
		if _, err := v.Verify(t.Context(), s.Sign(t, neverExpiringClaims, nil)); err != nil {
			t.Error(err)
		}
		if _, err := v.Verify(identity.WithoutKeyFetchWait(t.Context()), unknown); !errors.Is(err, identity.ErrNotYetKnown) {
			t.Errorf("without waiting: %v", err)
		}
		if waited := time.Since(begin); waited != 0 {
			t.Errorf("%v passed", waited)
		}
		shortCtx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := v.Verify(shortCtx, unknown); !errors.Is(err, context.DeadlineExceeded) || time.Since(begin) != time.Second {
			t.Errorf("with a 1 s timeout: %v after %v", err, time.Since(begin))
		}
		if err := <-late; !errors.Is(err, identity.ErrNoKeys) || time.Since(begin) != identity.FetchTimeout {
			t.Errorf("waiting for the fetch: %v after %v", err, time.Since(begin))
		}
	})
}

func TestTokenWithoutKidUsesCachedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, a, b := &provider{}, jwktest.New(t, jwk.ES256, "a"), jwktest.New(t, jwk.ES256, "b")
		p.publish(t, a, b)
		v := startRemoteVerifier(t, p)
		synctest.Wait()
		b.ID = ""
		if _, err := v.Verify(t.Context(), b.Sign(t, neverExpiringClaims, nil)); err != nil {
			t.Error(err)
		}
		before := p.count()
		time.Sleep(testJWKS.Cooldown)
		if _, err := v.Verify(t.Context(), jwktest.New(t, jwk.ES256, "").Sign(t, neverExpiringClaims, nil)); !errors.Is(err, identity.ErrWrongSignature) {
			t.Errorf("of nobody: %v", err)
		}
		if _, err := v.Verify(t.Context(), jwktest.New(t, jwk.RS256, "a").Sign(t, neverExpiringClaims, nil)); !errors.Is(err, identity.ErrWrongAlgorithm) {
			t.Errorf("algorithm does not match the kid: %v", err)
		}
		if p.count() != before {
			t.Error("unexpected fetch")
		}
	})
}

func TestKeySetStateChangesAreLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := &provider{}, jwktest.New(t, jwk.ES256, "a")
		p.publish(t, s)
		var log logtest.Log
		o := identity.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Issuers: []identity.Issuer{{Name: "id", NoAudience: true, Algorithms: []jwk.Algorithm{jwk.ES256}, JWKS: testJWKS}}}
		o.Issuers[0].JWKS.URL = "https://id.example.com/private-path?key=private-query"
		v := newVerifier(t, o)
		v.SetFetch(p.read)
		v.Start()
		defer func() { _ = v.Stop(context.Background()) }()
		time.Sleep(3 * testJWKS.Refresh)
		p.fail(errors.New("no route"), false)
		time.Sleep(2*testJWKS.Refresh + 2*testJWKS.MaxStale)
		p.publish(t, s)
		time.Sleep(time.Minute)
		synctest.Wait()
		var lines []string
		for line := range strings.Lines(log.String()) {
			_, line, _ = strings.Cut(line, "msg=")
			lines = append(lines, line)
		}
		want := []string{"fetched an issuer", "cannot fetch", "has expired", "fetched an issuer"}
		if len(lines) != len(want) {
			t.Fatalf("got %q", lines)
		}
		for i, line := range lines {
			if !strings.Contains(line, want[i]) || !strings.Contains(line, "host=id.example.com") || strings.Contains(line, "private") {
				t.Errorf("line %d is %q, want %q", i, line, want[i])
			}
		}
	})
}

// The fetch may end between any two steps of a verification.
func TestTokenIsAcceptedWhileItsKeyArrives(t *testing.T) {
	t.Parallel()
	signer := jwktest.New(t, jwk.EdDSA, "k")
	set := jwktest.Set(t, signer.JWK(t))
	token := signer.Sign(t, unexpiredClaims, nil)
	for range 200 {
		v := newVerifierOf(t, identity.Issuer{Algorithms: []jwk.Algorithm{jwk.EdDSA}, JWKS: identity.JWKS{URL: "https://id.example.com"}})
		v.SetFetch(func(context.Context) ([]byte, error) { return set, nil })
		v.Start()
		var logins sync.WaitGroup
		for range 4 {
			logins.Go(func() {
				if _, err := v.Verify(t.Context(), token); err != nil {
					t.Error(err)
				}
			})
		}
		logins.Wait()
	}
}
