package freshness

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const pingTimeout = time.Second

// AwaitMajority returns nil when this node has been in contact with a majority after the given time.
// Concurrent callers share their round trips.
func (l *Lease) AwaitMajority(ctx context.Context, after time.Time) error {
	if l.deps.Peers.Alone() || l.confirmedAt().After(after) {
		return nil
	}
	select {
	case l.pingTurn <- struct{}{}:
		defer func() { <-l.pingTurn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for !l.pingedAt.After(after) && !l.confirmedAt().After(after) {
		if !l.ping(ctx) && !pause.For(ctx.Done(), retryDelay) {
			return ctx.Err()
		}
	}
	return nil
}

func (l *Lease) ping(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	sentAt := time.Now()
	if !l.deps.Peers.PingMajority(ctx) {
		return false
	}
	l.pingedAt = sentAt
	return true
}
