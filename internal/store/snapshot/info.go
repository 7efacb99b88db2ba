package snapshot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

const (
	// leaderWaitTimeout limits the wait for a reply from the stream's leader.
	leaderWaitTimeout = 20 * time.Second
	// infoTimeout limits one attempt.
	infoTimeout = 2 * time.Second
)

// ErrNoLeader is returned by StreamInfo and Take when no stream leader replies.
var ErrNoLeader = errors.New("the stream leader is not responding, possibly because the cluster has no quorum: check /readyz and try again")

// StreamInfo returns the stream's configuration and state. The connection must be allowed to
// publish to $JS.API.STREAM.INFO.<stream>.
func StreamInfo(ctx context.Context, nc *nats.Conn, stream string) (*jetstream.StreamInfo, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, leaderWaitTimeout)
	defer cancel()
	s, err := leader.RetryDuringElection(limited, infoTimeout, func(ctx context.Context) (jetstream.Stream, error) { return js.Stream(ctx, stream) })
	if err != nil {
		return nil, fmt.Errorf("get info for stream %s: %w", stream, mapNoLeader(ctx, err))
	}
	return s.CachedInfo(), nil
}

// mapNoLeader converts an error caused by a missing leader to ErrNoLeader, unless ctx has
// ended.
func mapNoLeader(ctx context.Context, err error) error {
	if leader.IsTransient(err) && ctx.Err() == nil {
		return ErrNoLeader
	}
	return err
}
