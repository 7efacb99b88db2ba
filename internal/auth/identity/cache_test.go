package identity_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/status"
)

func TestTokenCacheRespectsCacheBytes(t *testing.T) {
	opts := identity.SharedSecret(secret)
	opts.CacheBytes = 64 << 10
	v := newVerifier(t, opts)
	issue := func(i int) string {
		token, err := identity.Issue(secret, status.UserID(fmt.Sprint("user-", i)), time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	frequent := issue(-1)
	for i := range 2000 {
		for _, token := range []string{frequent, issue(i)} {
			if _, err := v.Verify(t.Context(), token); err != nil {
				t.Fatal(err)
			}
		}
		if _, bytes := v.CacheSize(); bytes > opts.CacheBytes {
			t.Fatalf("%d bytes after %d tokens", bytes, i)
		}
	}
	if tokens, _ := v.CacheSize(); tokens < 100 {
		t.Errorf("only %d tokens are cached", tokens)
	}
	for i := range 1000 {
		if _, err := v.Verify(t.Context(), rawToken(`{"alg":"HS256"}`, fmt.Sprintf(`{"sub":"a","exp":%d}`, i))); !errors.Is(err, identity.ErrExpired) {
			t.Fatal(err)
		}
	}
	before, _ := v.CacheSize()
	for i := range 1000 {
		_, _ = v.Verify(t.Context(), fmt.Sprintf("%s%d", frequent, i))
	}
	if after, _ := v.CacheSize(); after != before {
		t.Errorf("rejected tokens were cached: %d entries before, %d after", before, after)
	}
}

func TestTokenCacheDropsExpiredTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := verifier(t, verifierRules{})
		token, err := identity.Issue(secret, "alice", time.Minute, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if ident, err := v.Verify(t.Context(), token); err != nil || ident.User != "alice" {
				t.Fatalf("%+v, %v", ident, err)
			}
		}
		time.Sleep(time.Minute)
		for range 2 {
			if _, err := v.Verify(t.Context(), token); !errors.Is(err, identity.ErrExpired) {
				t.Fatal(err)
			}
		}
		if tokens, _ := v.CacheSize(); tokens != 0 {
			t.Errorf("got %d cached tokens, want 0", tokens)
		}
	})
}
