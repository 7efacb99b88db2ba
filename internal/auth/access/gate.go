package access

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// renewGateBefore is how long before a gate closes a delivery starts the next check. A page that keeps
// receiving then never waits.
const renewGateBefore = time.Second

// gateEpoch is the origin of a Gate's times, which use the monotonic clock.
var gateEpoch = time.Now()

// Gate is open while a client's access to one conversation is confirmed. Only its use causes checks, so
// it needs no cleanup. It is safe for concurrent use.
type Gate struct {
	closesAt   atomic.Int64 // since gateEpoch
	isRenewing atomic.Bool

	access  *Access
	client  context.Context
	confirm ConfirmFunc
}

// ConfirmFunc calls Credential.Confirm with the client's current credential.
type ConfirmFunc func(context.Context) (began time.Time, ok bool)

// NewGate returns a gate for a client whose access was just confirmed by a check that began at the given time.
func (a *Access) NewGate(client context.Context, began time.Time, confirm ConfirmFunc) *Gate {
	g := &Gate{access: a, client: client, confirm: confirm}
	g.openUntil(began.Add(directory.ConfirmedFor))
	return g
}

func (g *Gate) openUntil(end time.Time) { g.closesAt.Store(int64(end.Sub(gateEpoch))) }

func (g *Gate) timeLeft() time.Duration {
	return time.Duration(g.closesAt.Load()) - time.Since(gateEpoch)
}

// IsOpen reports whether data may be delivered now.
func (g *Gate) IsOpen() bool { return g.timeLeft() > 0 }

// Pass is IsOpen for a caller that has data to deliver. It does not block.
func (g *Gate) Pass() bool {
	left := g.timeLeft()
	if left > 0 && left < renewGateBefore && !g.isRenewing.Swap(true) {
		g.access.tasks.Go(g.renew) // exits after one check, or with the client
	}
	return left > 0
}

// renew is not repeated after a failure. The gate then closes, and Await takes over.
func (g *Gate) renew() { g.check(g.client) }

func (g *Gate) check(ctx context.Context) bool {
	began, ok := g.confirm(ctx)
	if ok {
		g.openUntil(directory.ConfirmedUntil(began))
		g.isRenewing.Store(false)
	}
	return ok
}

// Await returns nil when data may be delivered. While the directory is down, and after access is lost, it
// blocks until ctx ends.
func (g *Gate) Await(ctx context.Context) error {
	backoff := pause.Backoff{First: initialBackoff, Max: maxBackoff}
	for !g.Pass() && !g.check(ctx) {
		if wait := backoff.Next(); !pause.For(ctx.Done(), wait/2+rand.N(wait/2)) {
			return ctx.Err()
		}
	}
	return nil
}
