package cutoff

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const electionRetryDelay = 50 * time.Millisecond

// Conns are connections that may ask for the state of STATUS and of RUNS.
type Conns struct{ Statuses, Runs *nats.Conn }

// Now returns a cutoff that covers every status and run that is stored.
func (c Conns) Now(ctx context.Context) (Cutoff, error) {
	statuses, err := leaderState(ctx, c.Statuses, Statuses)
	if err != nil {
		return Cutoff{}, err
	}
	runs, err := leaderState(ctx, c.Runs, Runs)
	refusal, _ := errors.AsType[*status.Error](err)
	missing := refusal != nil && refusal.ErrCode == int(jetstream.JSErrCodeStreamNotFound) // older data nodes have no RUNS
	if err != nil && !missing {
		return Cutoff{}, err
	}
	latest := slices.MaxFunc([]time.Time{time.Now(), statuses.LastTime, runs.LastTime}, time.Time.Compare)
	return Cutoff{Statuses: statuses.LastSeq, Runs: runs.LastSeq, Time: latest}, nil
}

// leaderState waits for an election, because a follower's state may lack what must be deleted.
func leaderState(ctx context.Context, nc *nats.Conn, s Stream) (jetstream.StreamState, error) {
	for {
		var info jetstream.StreamInfo
		reply, err := leader.Request(ctx, nc, "$JS.API.STREAM.INFO."+string(s), nil)
		if err == nil {
			err = json.Unmarshal(reply, &info)
		}
		if err != nil || leader.Replied(info.Cluster) {
			return info.State, err
		}
		if !pause.For(ctx.Done(), electionRetryDelay) {
			return jetstream.StreamState{}, ctx.Err()
		}
	}
}
