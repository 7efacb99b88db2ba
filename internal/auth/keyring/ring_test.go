package keyring_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestCreateAndRevokeReachAllNodes(t *testing.T) {
	e := startEngine(t, t.TempDir())
	var changes atomic.Int32
	first := startRing(t, e, nil)
	second := startRing(t, e, func() { changes.Add(1) })
	p := newPublicKey(t)
	created, err := first.Create(t.Context(), keyring.Key{Name: "ci", Role: keyring.RoleService, Categories: []status.Category{"tool", "engine"}, Public: p})
	if err != nil {
		t.Fatal(err)
	}
	if time.Since(created.Created) > time.Minute || created.Categories[0] != "engine" {
		t.Errorf("created %+v: want the current time and sorted categories", created)
	}
	if k, ok := first.ByPublic(p); !ok || !k.Equal(created) {
		t.Errorf("here: %+v, %v", k, ok)
	}
	testkit.Eventually(t, "the other node has the key", func() bool { k, ok := second.ByPublic(p); return ok && k.Equal(created) })
	testkit.Eventually(t, "the other node is notified", func() bool { return changes.Load() == 1 })

	revoked, err := second.End(t.Context(), "ci")
	if err != nil || !revoked.Equal(created) {
		t.Fatalf("ended %+v, %v", revoked, err)
	}
	if _, ok := second.ByPublic(p); ok {
		t.Error("the key still exists on the revoking node")
	}
	testkit.Eventually(t, "the revocation reaches the other node", func() bool { _, ok := first.ByPublic(p); return !ok })
	if _, err := first.End(t.Context(), "ci"); !errors.Is(err, keyring.ErrNotFound) {
		t.Errorf("ended twice: %v", err)
	}
}

func TestNamesAndPublicKeysAreUnique(t *testing.T) {
	t.Parallel()
	r := startRing(t, startEngine(t, t.TempDir()), nil)
	first := keyring.Key{Name: "ci", Role: keyring.RoleViewer, Public: newPublicKey(t)}
	created, err := r.Create(t.Context(), first)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := r.Create(t.Context(), first); err != nil || !again.Created.Equal(created.Created) {
		t.Errorf("repeated Create: %+v, %v; want the existing key", again, err)
	}
	for desc, k := range map[string]keyring.Key{
		"the name with another public key": {Name: "ci", Role: keyring.RoleViewer, Public: newPublicKey(t)},
		"the name with another role":       {Name: "ci", Role: keyring.RoleOperator, Public: first.Public},
		"the public key with another name": {Name: "cd", Role: keyring.RoleViewer, Public: first.Public},
	} {
		if _, err := r.Create(t.Context(), k); !errors.Is(err, keyring.ErrExists) {
			t.Errorf("%s: error %v, want ErrExists", desc, err)
		}
	}
	if k, ok := r.ByPublic(first.Public); !ok || k.Role != keyring.RoleViewer {
		t.Errorf("the first key is %+v, %v", k, ok)
	}
	// After revocation, the name can be reused with another seed.
	if _, err := r.End(t.Context(), "ci"); err != nil {
		t.Fatal(err)
	}
	second, err := r.Create(t.Context(), keyring.Key{Name: "ci", Role: keyring.RoleOperator, Public: newPublicKey(t)})
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := r.ByPublic(first.Public); ok {
		t.Error("reusing the name restored the old public key")
	}
	if list := r.Page("", 10); len(list) != 1 || !list[0].Equal(second) {
		t.Errorf("listed %+v", list)
	}
}

func TestCorruptEntryIsIgnoredAndRevocable(t *testing.T) {
	t.Parallel()
	e := startEngine(t, t.TempDir())
	js, err := jetstream.New(connect(t, e), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	p := newPublicKey(t)
	if _, err := js.Publish(t.Context(), "$KV.keys.ci", []byte(`{"name":"ci","role":"operator","role":"viewer","public":"`+p+`","created":"2024-01-19T12:00:00Z"}`)); err != nil {
		t.Fatal(err)
	}
	r := startRing(t, e, nil)
	if k, ok := r.ByPublic(p); ok {
		t.Fatalf("the corrupt entry was accepted: %+v", k)
	}
	if _, err := r.Create(t.Context(), keyring.Key{Name: "ci", Role: keyring.RoleViewer, Public: p}); !errors.Is(err, keyring.ErrExists) {
		t.Errorf("Create over the corrupt entry: %v", err)
	}
	if _, err := r.End(t.Context(), "ci"); err != nil {
		t.Error(err)
	}
	if _, err := r.Create(t.Context(), keyring.Key{Name: "ci", Role: keyring.RoleViewer, Public: p}); err != nil {
		t.Errorf("Create after revocation: %v", err)
	}
}

func TestKeysSurviveRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := newPublicKey(t)
	e := startEngine(t, dir)
	r := startRing(t, e, nil)
	if _, err := r.Create(t.Context(), keyring.Key{Name: "ci", Role: keyring.RoleViewer, Public: p}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := errors.Join(r.Stop(ctx), e.Stop(ctx)); err != nil {
		t.Fatal(err)
	}
	if k, ok := startRing(t, startEngine(t, dir), nil).ByPublic(p); !ok || k.Name != "ci" {
		t.Errorf("after the restart: %+v, %v", k, ok)
	}
}
