package app

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/status"
)

const (
	kindKeyRevoked = "key-revoked"
	// enforceTimeout is longer than the time after which a silent node counts as partitioned.
	enforceTimeout = 6 * time.Second
)

func (a *App) newKeyGuard() *keyguard.Guard {
	return keyguard.New(keyguard.Deps{
		Ring: a.keyring, Bearer: a.bearer,
		Disconnect: func() {
			if a.calloutUp.Load() { // otherwise no named key can have logged in
				a.callout.KeysChanged()
			}
		},
		Drain: func(ctx context.Context) {
			if err := a.awaitSubmissions(ctx); errors.Is(err, context.DeadlineExceeded) {
				a.log.Warn("statuses of a revoked key may still be queued", "error", err)
			}
		},
		ApplyOnPeers: func(ctx context.Context, name keyring.Name) {
			ctx, cancel := context.WithTimeout(ctx, enforceTimeout)
			defer cancel()
			if pending := a.peers.Barrier(ctx, kindKeyRevoked, name); len(pending) > 0 {
				a.log.Warn("some nodes have not confirmed the revocation of a key", "key", string(name), "nodes", strings.Join(pending, ", "))
			}
		},
	})
}

// startKeyGuard starts the key guard. The keyring must be running.
func (a *App) startKeyGuard() {
	peers.Handle(a.peers, kindKeyRevoked, func(ctx context.Context, name keyring.Name) (struct{}, error) {
		return struct{}{}, a.keyGuard.Apply(ctx, name)
	})
	if a.engine.Clustered() {
		a.keyGuard.Watch(a.peers.PartlyCut)
	}
	a.steps.add("stop the key guard", a.keyGuard.Stop)
}

// awaitKeys implements publishapi.Options.AwaitKeys.
func (a *App) awaitKeys(ctx context.Context) *status.Error {
	if err := a.keyGuard.Await(ctx); err != nil {
		return status.ErrUnavailable.Withf("%v: publish again with the same id", cmp.Or(a.quorum.Err(), err))
	}
	return nil
}
