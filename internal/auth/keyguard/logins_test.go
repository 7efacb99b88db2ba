package keyguard_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (n *node) wantPublishers(c status.ConversationID, category status.Category, want ...string) {
	n.t.Helper()
	var got []string
	for _, key := range n.Publishers(c, category) {
		got = append(got, key.Name)
	}
	if !slices.Equal(got, want) {
		n.t.Errorf("the publishers of %s.%s are %q, want %q", c, category, got, want)
	}
}

func TestPublishersAreLoggedInKeysThatMayPublish(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	all, jobs, acme, eye := n.serviceKey("all"), n.serviceKey("jobs"), n.serviceKey("acme"), n.serviceKey("eye")
	jobs.Categories, acme.Conversations, eye.Role = []status.Category{"workflow"}, []keyring.Prefix{"acme-"}, keyring.RoleViewer
	for _, key := range []keyring.Key{all, jobs, acme, eye, all} {
		n.logIn(key)
	}
	n.create(n.serviceKey("unused"))
	if _, ok := n.Login("unused"); ok {
		t.Error("an unused key has a login")
	}
	if _, ok := n.ByPublic(n.serviceKey("unknown").Public); ok {
		t.Error("an unknown key logged in")
	}
	n.wantPublishers("c1", "tool", "all")
	n.wantPublishers("acme-1", "tool", "all", "acme")
	n.wantPublishers("c1", status.RunRequests, "all", "jobs")
}

func TestRevocationRejectsOnlyMessagesThatKeyMayHaveSent(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.logIn(n.serviceKey("other"))
	beforeLogin := n.Hold("c1", "tool")
	key := n.serviceKey("ci")
	key.Categories = []status.Category{"tool"}
	login := n.logIn(key)
	suspect, otherCategory := n.Hold("c1", "tool"), n.Hold("c1", "engine")
	n.revoke("ci")
	if err := suspect(); err != keyguard.ErrSenderUnknown {
		t.Errorf("a message that the key may have sent: %v", err)
	}
	for name, check := range map[string]func() *status.Error{"before the login": beforeLogin, "another category": otherCategory, "a retry": n.Hold("c1", "tool")} {
		if err := check(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got, _ := n.Login("ci"); got != login {
		t.Error("the revoked key's login is forgotten, so its requests would pass as those of a built-in key")
	}
}

func TestEnforceDisconnectsAndDrainsBeforeTellingPeers(t *testing.T) {
	t.Parallel()
	var disconnected, drained, told atomic.Bool
	n := newNode(t, func(n *node, deps *keyguard.Deps) {
		deps.Disconnect = func() { disconnected.Store(n.ring.WasRevoked("ci")) }
		deps.Drain = func(context.Context) {
			n.wantPublishers("c1", "tool", "ci") // its last messages are still tied to it
			drained.Store(disconnected.Load())
		}
		deps.ApplyOnPeers = func(_ context.Context, name keyring.Name) { told.Store(drained.Load() && name == "ci") }
	})
	n.logIn(n.serviceKey("ci"))
	n.revoke("ci")
	if !told.Load() {
		t.Errorf("disconnected: %t, then drained: %t, then told the peers: false", disconnected.Load(), drained.Load())
	}
	n.wantPublishers("c1", "tool")
}

func TestRevocationByAnotherNodeRemovesPublisher(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.logIn(n.serviceKey("announced"))
	n.logIn(n.serviceKey("unannounced"))
	_, err := n.ring.End(t.Context(), "announced")
	testkit.Must(t, err)
	testkit.Must(t, n.Apply(t.Context(), "announced"))
	n.wantPublishers("c1", "tool", "unannounced")
	_, err = n.ring.End(t.Context(), "unannounced")
	testkit.Must(t, err)
	testkit.Eventually(t, "no publisher is left", func() bool { return len(n.Publishers("c1", "tool")) == 0 })
}

func TestKeyCreatedAgainDuringDrainStaysPublisher(t *testing.T) {
	t.Parallel()
	var key keyring.Key
	n := newNode(t, func(n *node, deps *keyguard.Deps) {
		key = n.serviceKey("ci")
		deps.Drain = func(context.Context) {
			if _, err := n.ring.Create(t.Context(), key); err != nil {
				t.Error(err)
			}
		}
	})
	n.logIn(key)
	n.revoke("ci")
	n.wantPublishers("c1", "tool", "ci")
}
