package access

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// Patience is ctx for what a login, a join or a renewal may take in all.
func (a *Access) Patience(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, a.opts.LoginTimeout)
}

// Between two tries to decide.
const (
	firstWait   = 250 * time.Millisecond
	longestWait = 4 * time.Second
)

// Persist decides again, for as long as Patience allows, while no decision is to be had.
func (a *Access) Persist(ctx context.Context, decide func() (*session.Grant, clienterr.Refusal)) (*session.Grant, clienterr.Refusal) {
	ctx, cancel := a.Patience(ctx)
	defer cancel()
	backoff := pause.Backoff{First: firstWait, Max: longestWait}
	for {
		g, r := decide()
		if wait := backoff.Next(); !r.Passing() || !pause.For(ctx.Done(), wait/2+rand.N(wait)) {
			return g, r
		}
	}
}
