package keyguard_test

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is a guard with a real keyring, which asks the bucket's leader as it does in a cluster.
type node struct {
	*keyguard.Guard
	t    *testing.T
	ring *keyring.Ring
	nc   *nats.Conn // closing it makes the leader unreachable
}

// newNode starts a node. Its callbacks do nothing unless an edit replaces them.
func newNode(t *testing.T, edits ...func(*node, *keyguard.Deps)) *node {
	t.Helper()
	opts := enginetest.Options(t)
	n := &node{t: t, nc: enginetest.Connect(t, enginetest.Start(t, opts), natsconf.ComponentKeys)}
	n.ring = keyring.New(n.nc, keyring.Options{Peers: func(kvcache.WriteFunc) kvcache.WriteFunc { return func(string, uint64) {} }})
	deps := keyguard.Deps{
		Ring: n.ring, Bearer: bearer.New(n.ring, bearer.Options{Keys: opts.Keys, Dir: t.TempDir()}),
		Disconnect: func() {}, Drain: func(context.Context) {}, ApplyOnPeers: func(context.Context, keyring.Name) {},
	}
	for _, edit := range edits {
		edit(n, &deps)
	}
	n.Guard = keyguard.New(deps)
	testkit.Must(t, n.ring.Start(t.Context()))
	t.Cleanup(func() {
		testkit.Must(t, n.Stop(context.Background()))
		testkit.Must(t, n.ring.Stop(context.Background()))
	})
	return n
}

// serviceKey returns a key that is not stored yet.
func (n *node) serviceKey(name keyring.Name) keyring.Key {
	n.t.Helper()
	pair, err := nkeys.CreateUser()
	testkit.Must(n.t, err)
	public, err := pair.PublicKey()
	testkit.Must(n.t, err)
	return keyring.Key{Name: name, Role: keyring.RoleService, Public: public}
}

func (n *node) create(k keyring.Key) {
	n.t.Helper()
	_, err := n.ring.Create(n.t.Context(), k)
	testkit.Must(n.t, err)
}

// logIn stores the key and looks it up as the auth callout does.
func (n *node) logIn(k keyring.Key) credential.Key {
	n.t.Helper()
	n.create(k)
	testkit.Must(n.t, n.Current(n.t.Context()))
	found, known := n.ByPublic(k.Public)
	c, recorded := n.Login(string(k.Name))
	if !known || !recorded || found.Name != k.Name {
		n.t.Fatalf("the login of %s found %q (%t), recorded: %t", k.Name, found.Name, known, recorded)
	}
	return c
}

// revoke deletes and enforces, as the admin service does.
func (n *node) revoke(name keyring.Name) {
	n.t.Helper()
	_, err := n.ring.End(n.t.Context(), name)
	testkit.Must(n.t, err)
	n.Enforce(n.t.Context(), name)
}
