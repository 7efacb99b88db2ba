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
	// ledWithin is how long it may take until somebody who leads the stream answers.
	leaderWaitTimeout = 20 * time.Second
	// lookTimeout is for one question.
	infoTimeout = 2 * time.Second
)

// ErrSilent is what Look and Take return when nobody answers who leads the stream.
var ErrNoLeader = errors.New("the stream leader is not responding, possibly because the cluster has no quorum: check /readyz and try again")

// Look returns what the stream is and has. The connection may publish
// $JS.API.STREAM.INFO.<stream>.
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

// silent names what nobody has answered who leads the stream, while ctx has still time.
func mapNoLeader(ctx context.Context, err error) error {
	if leader.IsTransient(err) && ctx.Err() == nil {
		return ErrNoLeader
	}
	return err
}
