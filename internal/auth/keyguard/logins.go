package keyguard

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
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
	revoked    atomic.Pointer[[]span] // set by the sweep that forgets it

	// Guarded by Guard.mu.
	connections []*connection
	past        []span // of closed connections
	unobserved  bool   // it may have published at any time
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
	c := credentialOf(key)
	all := *g.publishers.Load()
	g.logins[key.Name] = c
	if key.Role == keyring.RoleService && !slices.ContainsFunc(all, func(p *publisher) bool { return p.credential == c }) {
		all = append(slices.Clip(all), &publisher{key: key, credential: c, unobserved: g.deps.Client == nil})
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
func (g *Guard) Publishers(c status.ConversationID, cat status.Category) (keys []credential.Key) {
	for _, p := range *g.publishers.Load() {
		if p.mayPublish(c, cat) {
			keys = append(keys, p.credential)
		}
	}
	return keys
}

func (p *publisher) mayPublish(c status.ConversationID, cat status.Category) bool {
	if cat == status.RunRequests {
		cat = "workflow"
	}
	return p.key.MayPublish(c, cat)
}

// revokedAndActiveIn reports whether a sweep has found that the key may have published in a round.
func (p *publisher) revokedAndActiveIn(round uint64) bool {
	spans := p.revoked.Load()
	return spans != nil && slices.ContainsFunc(*spans, func(s span) bool { return s.first <= round && round < s.end })
}

// Hold is HoldFrom for one message of unknown origin.
func (g *Guard) Hold(c status.ConversationID, cat status.Category) func() *status.Error {
	check := g.HoldFrom()
	return func() *status.Error { return check(c, cat, ingest.Origin{}) }
}

// arrival is the result of HoldFrom for as long as the publishers and the round stay the same.
type arrival struct {
	publishers *[]*publisher
	round      uint64
	check      ingest.SenderCheck
}

// HoldFrom is called when a NATS message is queued. Call the returned function when the message is
// dequeued, to check that it may still be written. Neither call blocks.
func (g *Guard) HoldFrom() ingest.SenderCheck {
	before := g.publishers.Load()
	round := g.round.Load()
	if last := g.arrival.Load(); last != nil && last.publishers == before && last.round == round {
		return last.check
	}
	check := g.newSenderCheck(before, round)
	g.arrival.Store(&arrival{publishers: before, round: round, check: check})
	return check
}

func (g *Guard) newSenderCheck(before *[]*publisher, round uint64) ingest.SenderCheck {
	return func(c status.ConversationID, cat status.Category, origin ingest.Origin) *status.Error {
		fenced := g.checkFence() // first, because a sweep changes the publishers and so clears the fault
		if g.publishers.Load() == before {
			return fenced
		}
		for _, p := range *before {
			if p.revokedAndActiveIn(round) && p.mayPublish(c, cat) && mayBeFrom(origin, p.key) && !g.Valid(p.credential) {
				return ErrSenderUnknown
			}
		}
		return fenced
	}
}

// AwaitRevocation reports whether the error is ErrSenderUnknown, possibly from another node. If so, it
// waits until the revoked key is no longer among the Publishers, and the checks of HoldFrom reflect it.
func (g *Guard) AwaitRevocation(ctx context.Context, refusal *status.Error) bool {
	if refusal.Description != ErrSenderUnknown.Description {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	if g.deps.Ring.Confirm(ctx) != nil {
		return false
	}
	g.sweep()
	return true
}

// sweep disconnects the revoked keys and forgets them as publishers once their last messages have
// been checked.
func (g *Guard) sweep() {
	g.sweepMu.Lock()
	defer g.sweepMu.Unlock()
	g.mu.Lock() // waits for a login that has just found its key
	revoked := slices.DeleteFunc(slices.Clone(*g.publishers.Load()), func(p *publisher) bool { return g.Valid(p.credential) })
	g.mu.Unlock()
	counted := g.muteQuiet(revoked)
	g.deps.Disconnect()
	for c := range counted {
		c.client.Close() // even if its key was created again
	}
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
	g.forget(revoked, counted)
	if g.deps.Barrier != nil {
		_ = g.deps.Barrier(ctx) // for messages that have just passed their check
	}
}

func (g *Guard) forget(revoked []*publisher, counted map[*connection]bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range revoked {
		if !g.Valid(p.credential) { // it may have been created again
			p.revoked.Store(new(p.spans(counted)))
		}
	}
	rest := slices.DeleteFunc(slices.Clone(*g.publishers.Load()), func(p *publisher) bool { return p.revoked.Load() != nil })
	g.publishers.Store(&rest)
}
