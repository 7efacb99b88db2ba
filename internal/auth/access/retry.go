package access

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// WithLoginTimeout limits ctx to the total time allowed for a login, join or renewal.
func (a *Access) WithLoginTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, a.opts.LoginTimeout)
}

// Backoff between attempts in RetryDecision.
const (
	initialBackoff = 250 * time.Millisecond
	maxBackoff     = 4 * time.Second
)

// RetryDecision calls decide repeatedly while it fails transiently, until the login timeout.
func (a *Access) RetryDecision(ctx context.Context, decide func() (*session.Grant, clienterr.Refusal)) (*session.Grant, clienterr.Refusal) {
	ctx, cancel := a.WithLoginTimeout(ctx)
	defer cancel()
	backoff := pause.Backoff{First: initialBackoff, Max: maxBackoff}
	for {
		g, r := decide()
		if wait := backoff.Next(); !r.IsTransient() || !pause.For(ctx.Done(), wait/2+rand.N(wait)) {
			return g, r
		}
	}
}
