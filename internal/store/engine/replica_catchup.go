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

// catchUpPoll is how often a starting node checks whether its replicas have caught up.
const catchUpPoll = 100 * time.Millisecond

// awaitReplicas waits until the server has a healthy replica of each stream that has reached
// the stream's recorded last sequence. Health alone is not enough, because a replica that is
// far behind but progressing counts as healthy (nats-server 2.15.2, isCurrent in raft.go). Each
// poll calls onWait with the pending streams. It returns an error if ctx ends.
//
// Two kinds of stream are given up after timeout and returned in unavailable: those that the
// cluster does not assign to this server, and healthy replicas that make no progress, because a
// restore may have lowered the last sequence. A replicaWatch tracks them afterwards.
func awaitReplicas(ctx context.Context, srv *server.Server, all []stream, timeout time.Duration, onWait func(names []string)) (unavailable []string, err error) {
	startedAt := time.Now()
	lastSeq := make([]uint64, len(all))
	lastProgress := slices.Repeat([]time.Time{startedAt}, len(all))
	for {
		var behind, unavailable []string
		for i, s := range all {
			switch health := streamHealth(srv, s.account, s.name, true); {
			case !slices.ContainsFunc(health.Errors, isStreamError):
				if own, _ := detailOf(srv, s); own.State.LastSeq != lastSeq[i] {
					lastSeq[i] = own.State.LastSeq
					lastProgress[i] = time.Now()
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
				behind = append(behind, s.name)
				lastProgress[i] = time.Now()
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

// isStreamError filters out consumer errors. nats-server 2.15.2 reports a consumer on another
// server as missing on this one, and every bucket cache has a consumer on some server.
func isStreamError(e server.HealthzError) bool { return e.Type != server.HealthzErrorConsumer }
