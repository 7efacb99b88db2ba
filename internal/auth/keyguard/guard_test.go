package keyguard_test

import (
	"context"
	"errors"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestReusedNameIsValidOnlyWithSameKeyAndLimits(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	other := n.logIn(n.serviceKey("other"))
	for name, c := range map[keyring.Name]struct {
		change func(*keyring.Key)
		valid  bool
	}{
		"same":          {func(*keyring.Key) {}, true},
		"later-field":   {func(k *keyring.Key) { k.ActForUsers = true }, true}, // nodes of release 0.9 leave it out
		"seed":          {func(k *keyring.Key) { *k = n.serviceKey(k.Name) }, false},
		"role":          {func(k *keyring.Key) { k.Role = keyring.RoleViewer }, false},
		"categories":    {func(k *keyring.Key) { k.Categories = []status.Category{"tool"} }, false},
		"conversations": {func(k *keyring.Key) { k.Conversations = []keyring.Prefix{"a"} }, false},
	} {
		key := n.serviceKey(name)
		old := n.logIn(key)
		n.revoke(name)
		if n.Valid(other, old) {
			t.Errorf("%s: valid after its revocation", name)
		}
		c.change(&key)
		n.create(key)
		if got := n.Valid(other, old); got != c.valid {
			t.Errorf("%s: valid = %t", name, got)
		}
	}
}

func TestRotationEndsPermitsOfBearerToken(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	old, fresh := keys.HashToken(keys.NewToken("ci")), keys.HashToken(keys.NewToken("ci"))
	n.create(keyring.Key{Name: "ci", Role: keyring.RoleService, TokenHash: old})
	permits := map[string]func(context.Context) error{"by token": n.Permit(credential.Key{Name: "ci", TokenHash: old}), "by name": n.PermitNamed("ci")}
	for _, permit := range permits {
		testkit.Must(t, permit(t.Context()))
	}
	_, err := n.ring.SetTokenHash(t.Context(), "ci", fresh)
	testkit.Must(t, err)
	for name, permit := range permits {
		if err := permit(t.Context()); !errors.Is(err, bearer.ErrRevoked) {
			t.Errorf("%s: %v", name, err)
		}
	}
	testkit.Must(t, n.Permit(credential.Key{Name: "ci", TokenHash: fresh})(t.Context()))
}

func TestPermitNamedRejectsOnlyRevokedNames(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.create(n.serviceKey("ci"))
	n.revoke("ci")
	for name, want := range map[string]error{"ci": bearer.ErrRevoked, "operator": nil, "user-in-nats-conf": nil} {
		if err := n.PermitNamed(name)(t.Context()); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func TestNothingIsPermittedWithoutLeader(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	key := n.logIn(n.serviceKey("ci"))
	earlier := n.Permit(key)
	testkit.Must(t, earlier(t.Context()))
	testkit.Must(t, n.Apply(t.Context(), "ci"))
	n.nc.Close()

	permit := n.Permit(key)
	for range 2 { // a failure does not count as a confirmation
		if err, ok := errors.AsType[*status.Error](permit(t.Context())); !ok || !err.Retryable() {
			t.Errorf("got %v, want a temporary error", err)
		}
	}
	testkit.Eventually(t, "the earlier confirmation expires", func() bool { return earlier(t.Context()) != nil })
	if n.Apply(t.Context(), "ci") == nil {
		t.Error("the node confirmed a revocation that it cannot read")
	}
	testkit.Must(t, n.Confirm(t.Context())) // a write without a named key needs no leader
}
