// Package keyguard keeps a revoked key from writing. A key is checked when it connects or sends
// a request, but its write may commit much later, or through a node that missed the revocation.
//
//   - A queued write carries a credential.Key, which is checked again before it commits.
//   - A NATS message does not identify its sender. A queued message is tied to all named keys
//     that could have sent it, and fails with a temporary error if any is revoked (logins.go).
//     Keys are ruled out by their permissions, their idle connections (activity.go) and their
//     account (origin.go).
//   - An ordinary status is not checked. Instead, a node that was partitioned or stalled
//     accepts none until it has caught up with the keys (fence.go), and a revocation is
//     acknowledged only when every node has applied it or is partitioned (Guard.Enforce).
package keyguard

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// confirmationTTL is how long the writes of one request share a confirmation from the leader.
const confirmationTTL = 100 * time.Millisecond

// Deps holds the dependencies of a Guard. They are required unless noted otherwise.
type Deps struct {
	Ring   *keyring.Ring
	Bearer *bearer.Authenticator
	// Disconnect closes this node's NATS connections of keys that are no longer in Ring.
	Disconnect func()
	// Drain returns when the NATS messages routed so far have been checked, or passed to HoldFrom.
	Drain func(context.Context)
	// ApplyOnPeers returns when every other node has called Apply or is partitioned.
	ApplyOnPeers func(context.Context, keyring.Name)
	// Client returns a connection of this node, or nil. Barrier is like Drain, but reports a failure.
	// Both may be nil; a key then counts as always publishing.
	Client  func(serverID string, clientID uint64) Client
	Barrier func(context.Context) error
}

// Guard checks the keys of writes on one node. It is safe for concurrent use.
type Guard struct {
	deps Deps

	tasks lifecycle.Group

	sweepMu    sync.Mutex // held by sweep; guards the fields of each connection; taken before mu
	sampling   sync.Once
	round      atomic.Uint64 // see activity.go
	publishers atomic.Pointer[[]*publisher]
	arrival    atomic.Pointer[arrival]     // the latest
	stale      atomic.Pointer[stalePeriod] // nil while no revocation can have been missed

	mu     sync.Mutex                      // guards logins, and changes of publishers
	logins map[keyring.Name]credential.Key // the last key that logged in under each name
}

// New returns a Guard for a ring that has not been started yet.
func New(deps Deps) *Guard {
	g := &Guard{deps: deps, logins: map[keyring.Name]credential.Key{}}
	g.publishers.Store(new([]*publisher))
	deps.Ring.OnChange(g.sweep)
	return g
}

// Stop stops the goroutines started by Connected, Doubt and Watch. None may be called afterwards.
func (g *Guard) Stop(context.Context) error {
	g.tasks.Stop()
	return nil
}

// credentialOf returns a credential whose fingerprint covers the key and its limits. It omits
// later fields such as ActForUsers, because nodes of release 0.9 must compute the same value.
func credentialOf(k keyring.Key) credential.Key {
	sum := sha256.Sum256(fmt.Appendln(nil, k.Role, k.Public, k.TokenHash, k.Categories, k.Conversations))
	return credential.Key{Name: string(k.Name), Fingerprint: hex.EncodeToString(sum[:12])}
}

// Valid reports whether none of the keys is revoked, as far as this node knows.
func (g *Guard) Valid(keys ...credential.Key) bool {
	for _, c := range keys {
		if c.TokenHash != "" {
			if !g.deps.Bearer.Valid(c) {
				return false
			}
		} else if k, ok := g.deps.Ring.Get(keyring.Name(c.Name)); !ok || credentialOf(k) != c {
			return false
		}
	}
	return true
}

// Confirm waits until Valid reflects all previously acknowledged revocations of the keys. The
// error is a temporary *status.Error.
func (g *Guard) Confirm(ctx context.Context, keys ...credential.Key) error {
	if len(keys) == 0 {
		return nil
	}
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.Name
	}
	err := g.deps.Ring.Confirm(ctx, names...)
	if err == nil {
		return nil
	}
	if reason, ok := errors.AsType[*status.Error](err); ok {
		return reason
	}
	return bearer.ErrUndecided
}

// Permit returns the check for the writes of one request. It fails with bearer.ErrRevoked or a
// temporary error, and is not safe for concurrent use.
func (g *Guard) Permit(key credential.Key) func(context.Context) error {
	var confirmed time.Time
	return func(ctx context.Context) error {
		if time.Since(confirmed) > confirmationTTL {
			if err := g.Confirm(ctx, key); err != nil {
				return err
			}
			confirmed = time.Now()
		}
		if !g.Valid(key) {
			return bearer.ErrRevoked
		}
		return nil
	}
}

// PermitNamed is like Permit for a request that may have come through another node, so that
// only the key's name is known. A name that the ring never had belongs to a built-in key or a
// user in nats.conf.
func (g *Guard) PermitNamed(name string) func(context.Context) error {
	if k, ok := g.deps.Ring.Get(keyring.Name(name)); ok {
		return g.Permit(credentialOf(k))
	}
	return func(context.Context) error {
		if g.deps.Ring.WasRevoked(keyring.Name(name)) {
			return bearer.ErrRevoked
		}
		return nil
	}
}

// Enforce waits until all nodes reject a key that this node has just revoked or rotated.
func (g *Guard) Enforce(ctx context.Context, name keyring.Name) {
	g.sweep()
	g.deps.ApplyOnPeers(ctx, name)
}

// Apply handles another node's Enforce call on this node.
func (g *Guard) Apply(ctx context.Context, name keyring.Name) error {
	err := g.deps.Ring.Confirm(ctx, string(name))
	g.sweep()
	return err
}
