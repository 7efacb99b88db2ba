package keyguard

import (
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

const (
	// drainTime is how long nats-server gets to route what it has already read from a closed
	// connection. It does not report when it has finished.
	drainTime = 50 * time.Millisecond
	// staleDrainTime applies to a node that learns of the revocation late. It is busy catching
	// up, and the key may have sent those messages after the revocation was acknowledged.
	staleDrainTime = time.Second
)

// ErrSenderUnknown rejects a NATS message that a revoked key may have sent.
var ErrSenderUnknown = status.ErrUnavailable.Withf("a key was revoked while the request was waiting: retry, and publish with the same id")

// publisher is a service key that has logged in to this node over NATS.
type publisher struct {
	key        keyring.Key
	credential credential.Key
}

// Current implements authcallout.Keyring.
func (g *Guard) Current(ctx context.Context) error { return g.deps.Ring.Current(ctx) }

// ByPublic implements authcallout.Keyring. It records the key as one that may be connected.
func (g *Guard) ByPublic(public string) (keyring.Key, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key, ok := g.deps.Ring.ByPublic(public)
	if !ok {
		return key, false
	}
	c, all := credentialOf(key), *g.publishers.Load()
	g.logins[key.Name] = c
	if key.Role == keyring.RoleService && !slices.ContainsFunc(all, func(p publisher) bool { return p.credential == c }) {
		all = append(slices.Clip(all), publisher{key, c})
		g.publishers.Store(&all)
	}
	return key, true
}

// Login returns the named key that last logged in to this node under the name, even if it has been
// revoked since. Built-in keys and users in nats.conf have none.
func (g *Guard) Login(name string) (credential.Key, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c, ok := g.logins[keyring.Name(name)]
	return c, ok
}

// Publishers returns the named keys that could have sent a NATS message which arrives now.
func (g *Guard) Publishers(c status.ConversationID, cat status.Category) []credential.Key {
	return mayPublish(*g.publishers.Load(), c, cat)
}

func mayPublish(all []publisher, c status.ConversationID, cat status.Category) (keys []credential.Key) {
	if cat == status.RunRequests {
		cat = "workflow"
	}
	for _, p := range all {
		if p.key.MayPublish(c, cat) {
			keys = append(keys, p.credential)
		}
	}
	return keys
}

// Hold is called when a NATS message is queued. Call the returned function when the message is
// dequeued, to check that it may still be written. Neither call blocks.
func (g *Guard) Hold(c status.ConversationID, cat status.Category) func() *status.Error {
	before := g.publishers.Load()
	return func() *status.Error {
		fault := g.Fault() // read first, because a sweep changes the publishers and so clears it
		if g.publishers.Load() != before && !g.Valid(mayPublish(*before, c, cat)...) {
			return ErrSenderUnknown
		}
		if fault != nil {
			return errFenced
		}
		return nil
	}
}

// sweep disconnects the revoked keys and forgets them as publishers once their last messages have
// been checked.
func (g *Guard) sweep() {
	g.sweepMu.Lock()
	defer g.sweepMu.Unlock()
	revoked := map[credential.Key]bool{}
	g.mu.Lock() // waits for a login that has just found its key
	for _, p := range *g.publishers.Load() {
		if !g.Valid(p.credential) {
			revoked[p.credential] = true
		}
	}
	g.mu.Unlock()
	g.deps.Disconnect()
	if len(revoked) == 0 {
		return
	}
	wait := drainTime
	if g.stale.Load() != nil {
		wait = staleDrainTime
	}
	pause.For(g.tasks.Done(), wait)
	ctx, cancel := context.WithTimeout(g.tasks.Context(), maxWait)
	defer cancel()
	g.deps.Drain(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	rest := slices.DeleteFunc(slices.Clone(*g.publishers.Load()), func(p publisher) bool {
		return revoked[p.credential] && !g.Valid(p.credential) // it may have been created again
	})
	g.publishers.Store(&rest)
}
