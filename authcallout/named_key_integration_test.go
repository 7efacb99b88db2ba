//go:build integration

package authcallout_test

import (
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestNamedKeyLogsInUntilRevoked(t *testing.T) {
	t.Parallel()
	for name, encrypted := range map[string]bool{"plain requests": false, "sealed requests": true} {
		t.Run(name, func(t *testing.T) {
			r := startWithKeys(t, fixtureOptions{encrypted: encrypted})
			kp := r.create(t, "ci", keyring.RoleService)
			other := r.create(t, "other", keyring.RoleService)
			var closed atomic.Bool
			for range 20 { // enough to trigger a sweep
				nc, err := r.login(t, kp)
				if err != nil {
					t.Fatal(err)
				}
				nc.Close()
			}
			nc, err := r.login(t, kp, nats.ClosedHandler(func(*nats.Conn) { closed.Store(true) }))
			if err != nil {
				t.Fatal(err)
			}
			survivor, err := r.login(t, other)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := r.ring.End(t.Context(), "ci"); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the revoked key's connection to be closed", closed.Load)
			if nc.IsConnected() {
				t.Error("still connected")
			}
			if _, err := r.login(t, kp); err == nil {
				t.Error("login with the revoked key succeeded")
			}
			if err := survivor.FlushTimeout(testkit.WaitLimit); err != nil {
				t.Errorf("the other key's connection: %v", err)
			}
			for _, v := range r.decisions.all() {
				if v.Named == "" && v.Cause != authcallout.CauseKey {
					t.Errorf("decision %+v: want a key name or an unknown-key denial", v)
				}
			}
		})
	}
}

// Client ids start over after a server restart, so an id recorded for one key may now belong to
// another client.
func TestKeyRevocationAfterRestartKeepsOtherClients(t *testing.T) {
	t.Parallel()
	r := startWithKeys(t, fixtureOptions{})
	first, second := r.create(t, "first", keyring.RoleService), r.create(t, "second", keyring.RoleService)
	for range 60 {
		nc, err := r.login(t, first)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
	}
	if _, err := r.engine.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	var conns []*nats.Conn
	for range 30 {
		var nc *nats.Conn
		testkit.Eventually(t, "a login", func() (in bool) {
			var err error
			nc, err = r.login(t, second)
			return err == nil
		})
		conns = append(conns, nc)
	}
	if _, err := r.login(t, first); err != nil {
		t.Errorf("login after the restart failed: %v", err)
	}
	testkit.Eventually(t, "the keyring to be back", func() bool { return r.ring.Ready() == nil })
	if _, err := r.ring.End(t.Context(), "first"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the revocation to take effect", func() bool { _, err := r.login(t, first); return err != nil })
	for _, nc := range conns {
		if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
			t.Fatalf("another key's connection: %v", err)
		}
	}
}
