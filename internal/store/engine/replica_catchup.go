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
func awaitReplicas(ctx context.Context, srv *server.Server, all []stream, patience time.Duration, waits func(names []string)) (without []string, err error) {
	began := time.Now()
	had, moved := make([]uint64, len(all)), slices.Repeat([]time.Time{began}, len(all))
	for {
		var behind, without []string
		for i, s := range all {
			switch health := streamHealth(srv, s.account, s.name, true); {
			case !slices.ContainsFunc(health.Errors, isOfStream):
				if own, _ := detailOf(srv, s); own.State.LastSeq != had[i] {
					had[i], moved[i] = own.State.LastSeq, time.Now()
				}
				switch {
				case had[i] >= s.last:
				case time.Since(moved[i]) < patience:
					behind = append(behind, s.name)
				default:
					without = append(without, s.name)
				}
			case health.StatusCode == http.StatusNotFound:
				without = append(without, s.name)
			default:
				behind, moved[i] = append(behind, s.name), time.Now()
			}
		}
		if len(behind) == 0 && (len(without) == 0 || time.Since(began) > patience) {
			return without, nil
		}
		waits(append(behind, without...))
		if !pause.For(ctx.Done(), catchUpPoll) {
			return nil, fmt.Errorf("the stream replicas have not caught up: %w", ctx.Err())
		}
	}
}

// isOfStream is false for what is wrong with a consumer: one of another server counts as
// missing on this (nats-server 2.15.2), and each view of a bucket has one somewhere.
func isOfStream(e server.HealthzError) bool { return e.Type != server.HealthzErrorConsumer }
