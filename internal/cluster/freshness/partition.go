package freshness

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// pingValidity is how long one reply serves all callers of AwaitPeer.
	pingValidity = 100 * time.Millisecond
	pingTimeout  = time.Second
)

var errPartitioned = errors.New("no other node replies")

// AwaitPeer returns nil when another node has just replied, or no majority can be running without this
// one. The lease cannot tell that, because it outlasts the start of a partition by seconds.
func (l *Lease) AwaitPeer(ctx context.Context) error {
	if l.deps.Peers.Alone() {
		return nil
	}
	select {
	case l.pingTurn <- struct{}{}:
		defer func() { <-l.pingTurn }()
	case <-ctx.Done():
		return errPartitioned
	}
	for time.Since(l.repliedAt) >= pingValidity && !l.isClusterDown.Load() {
		if l.ping(ctx) {
			l.repliedAt = time.Now()
			return nil
		}
		if !pause.For(ctx.Done(), retryDelay) {
			return errPartitioned
		}
	}
	return nil
}

func (l *Lease) ping(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return l.deps.Peers.Ping(ctx)
}
