//go:build integration

package authcallout_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A restarted server has a new id and a new key for encrypting its requests.
func TestServiceSurvivesServerRestart(t *testing.T) {
	t.Parallel()
	for name, encrypted := range map[string]bool{"plain requests": false, "sealed requests": true} {
		t.Run(name, func(t *testing.T) {
			r := start(t, fixtureOptions{encrypted: encrypted})
			request, fields := session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "alice", time.Hour)}
			for i := range 3 {
				if l := r.connect(t, request, fields); l.reply != "PONG" || l.jwt == "" || l.denial != nil {
					t.Fatalf("server %d: the server said %q, denial %v", i, l.reply, l.denial)
				}
				if _, err := r.engine.Restart(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if stats := r.service.Stats(); stats.Foreign != 0 {
				t.Errorf("%d requests were misclassified as another server's", stats.Foreign)
			}
		})
	}
}

// A restarted server reuses the client ids of its predecessor.
func TestKeyRevocationIgnoresReusedClientIDs(t *testing.T) {
	t.Parallel()
	r := startWithKeys(t, fixtureOptions{})
	ci, other := r.create(t, "ci", keyring.RoleService), r.create(t, "other", keyring.RoleService)
	var oldID uint64
	for range 20 { // more than the number of internal connections
		nc, err := r.login(t, ci)
		if err != nil {
			t.Fatal(err)
		}
		if oldID, err = nc.GetClientID(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.engine.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	last := r.create(t, "last", keyring.RoleService)
	revoked, err := r.login(t, last)
	if err != nil {
		t.Fatal(err)
	}
	var survivor *nats.Conn
	for newID := uint64(0); newID < oldID; {
		if survivor, err = r.login(t, other); err != nil {
			t.Fatal(err)
		}
		if newID, err = survivor.GetClientID(); err != nil {
			t.Fatal(err)
		}
		if newID > oldID {
			t.Fatalf("client id %d was not reused; the latest is %d", oldID, newID)
		}
	}
	for _, name := range []keyring.Name{"ci", "last"} {
		if _, err := r.ring.End(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "the last revoked key's connection to be closed", revoked.IsClosed)
	if err := survivor.FlushTimeout(testkit.WaitLimit); err != nil || !survivor.IsConnected() {
		t.Errorf("another key's connection with id %d was closed: %v", oldID, err)
	}
}
