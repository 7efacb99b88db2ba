package app

import (
	"cmp"
	"context"
	"errors"
	"slices"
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
		Barrier: a.awaitSubmissions,
		Client: func(serverID string, clientID uint64) keyguard.Client {
			if client := a.engine.ActivityOf(serverID, clientID); client != nil {
				return client
			}
			return nil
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

// subjectsShowAccount reports whether nats.conf keeps keys that are limited to some conversations in
// their own account, on submit subjects that other keys cannot use. It does by default.
func (a *App) subjectsShowAccount() bool {
	account, service, err := a.engine.Pattern(string(keyring.RoleService))
	limitedAccount, limited, limitedErr := a.engine.Pattern(keyring.PatternLimited)
	if err != nil || limitedErr != nil || account == limitedAccount {
		return false
	}
	return submitsOnlyOn(service.Pub.Allow, "submit.*.*.*") && submitsOnlyOn(limited.Pub.Allow, "submit.*.*.*.>")
}

// submitsOnlyOn reports whether an allow list has the subject, and otherwise only inboxes.
func submitsOnlyOn(allowed []string, subject string) bool {
	return slices.Contains(allowed, subject) &&
		!slices.ContainsFunc(allowed, func(s string) bool { return s != subject && !strings.HasPrefix(s, status.ReplyDefault) })
}

// awaitKeys implements publishapi.Options.AwaitKeys.
func (a *App) awaitKeys(ctx context.Context) *status.Error {
	err := a.stallErr() // the request may have waited in its socket, and must not wait any longer
	if err == nil {
		err = a.keyGuard.Await(ctx)
	}
	if err != nil {
		return status.ErrUnavailable.Withf("%v: publish again with the same id", cmp.Or(a.quorum.Err(), err))
	}
	return nil
}
