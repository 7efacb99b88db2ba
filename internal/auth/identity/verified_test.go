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

func TestWhatIsRememberedIsBounded(t *testing.T) {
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
	often := issue(-1)
	for i := range 2000 {
		for _, token := range []string{often, issue(i)} {
			if _, err := v.Verify(t.Context(), token); err != nil {
				t.Fatal(err)
			}
		}
		if _, bytes := v.Remembered(); bytes > opts.CacheBytes {
			t.Fatalf("%d bytes after %d tokens", bytes, i)
		}
	}
	if tokens, _ := v.Remembered(); tokens < 100 {
		t.Errorf("only %d tokens are remembered", tokens)
	}
	for i := range 1000 {
		if _, err := v.Verify(t.Context(), raw(`{"alg":"HS256"}`, fmt.Sprintf(`{"sub":"a","exp":%d}`, i))); !errors.Is(err, identity.ErrExpired) {
			t.Fatal(err)
		}
	}
	before, _ := v.Remembered()
	for i := range 1000 {
		_, _ = v.Verify(t.Context(), fmt.Sprintf("%s%d", often, i))
	}
	if after, _ := v.Remembered(); after != before {
		t.Errorf("what is refused is remembered: %d, then %d", before, after)
	}
}

func TestWhatIsRememberedEndsWithItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := verifier(t, rules{})
		token, err := identity.Issue(secret, "alice", time.Minute, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if who, err := v.Verify(t.Context(), token); err != nil || who.User != "alice" {
				t.Fatalf("%+v, %v", who, err)
			}
		}
		time.Sleep(time.Minute)
		for range 2 {
			if _, err := v.Verify(t.Context(), token); !errors.Is(err, identity.ErrExpired) {
				t.Fatal(err)
			}
		}
		if tokens, _ := v.Remembered(); tokens != 0 {
			t.Errorf("%d are remembered", tokens)
		}
	})
}
