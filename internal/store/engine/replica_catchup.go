package engine

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// catchUpPoll is how often a server looks whether it has what the others have.
const catchUpPoll = 100 * time.Millisecond

// awaitReplicas returns when the server has a healthy copy of each stream, up to its last: healthy is
// also one that is far behind and getting on (nats-server 2.15.2, isCurrent of raft.go).
// waits hears of those that it still gets, at each look. It is an error when ctx ends.
//
// Two things are waited for no longer than patience, and then named in without: a stream that
// the cluster does not assign to this server, and a healthy copy that makes no progress, as its
// stream may have been restored to less since last was read. A replicaWatch tells how they go on.
func awaitReplicas(ctx context.Context, srv *server.Server, all []stream, timeout time.Duration, onWait func(names []string)) (unavailable []string, err error) {
	startedAt := time.Now()
	lastSeq, lastProgress := make([]uint64, len(all)), slices.Repeat([]time.Time{startedAt}, len(all))
	for {
		var behind, unavailable []string
		for i, s := range all {
			switch health := streamHealth(srv, s.account, s.name, true); {
			case !slices.ContainsFunc(health.Errors, isStreamError):
				if own, _ := detailOf(srv, s); own.State.LastSeq != lastSeq[i] {
					lastSeq[i], lastProgress[i] = own.State.LastSeq, time.Now()
				}
				switch {
				case lastSeq[i] >= s.last:
				case time.Since(lastProgress[i]) < timeout:
					behind = append(behind, s.name)
				default:
					unavailable = append(unavailable, s.name)
				}
			case health.StatusCode == http.StatusNotFound:
				unavailable = append(unavailable, s.name)
			default:
				behind, lastProgress[i] = append(behind, s.name), time.Now()
			}
		}
		if len(behind) == 0 && (len(unavailable) == 0 || time.Since(startedAt) > timeout) {
			return unavailable, nil
		}
		onWait(append(behind, unavailable...))
		if !pause.For(ctx.Done(), catchUpPoll) {
			return nil, fmt.Errorf("the stream replicas have not caught up: %w", ctx.Err())
		}
	}
}

// isOfStream is false for what is wrong with a consumer: one of another server counts as
// missing on this (nats-server 2.15.2), and each view of a bucket has one somewhere.
func isStreamError(e server.HealthzError) bool { return e.Type != server.HealthzErrorConsumer }
