package replica

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// lookEvery is how often a server looks whether it has what the others have.
const lookEvery = 100 * time.Millisecond

// Stream is one of which the server is to have a copy.
type Stream struct {
	Account, Name string
	Last          uint64 // the last sequence, as its leader has said
}

// CatchUp returns when the server has a healthy copy of each stream, up to Last: healthy is
// also one that is far behind and getting on (nats-server 2.15.2, isCurrent of raft.go).
// waits hears of those that it still gets, at each look. It is an error when ctx ends.
//
// Two things are waited for no longer than patience, and then named in without: a stream that
// the cluster does not assign to this server, and a healthy copy that makes no progress, as its
// stream may have been restored to less since Last was read. A Watch tells how they go on.
func CatchUp(ctx context.Context, srv *server.Server, all []Stream, patience time.Duration, waits func(names []string)) (without []string, err error) {
	began := time.Now()
	had, moved := make([]uint64, len(all)), slices.Repeat([]time.Time{began}, len(all))
	for {
		var behind, without []string
		for i, s := range all {
			switch health := Health(srv, s.Account, s.Name, true); {
			case !slices.ContainsFunc(health.Errors, isOfStream):
				if own, _ := detailOf(srv, s); own.State.LastSeq != had[i] {
					had[i], moved[i] = own.State.LastSeq, time.Now()
				}
				switch {
				case had[i] >= s.Last:
				case time.Since(moved[i]) < patience:
					behind = append(behind, s.Name)
				default:
					without = append(without, s.Name)
				}
			case health.StatusCode == http.StatusNotFound:
				without = append(without, s.Name)
			default:
				behind, moved[i] = append(behind, s.Name), time.Now()
			}
		}
		if len(behind) == 0 && (len(without) == 0 || time.Since(began) > patience) {
			return without, nil
		}
		waits(append(behind, without...))
		if !pause.For(ctx.Done(), lookEvery) {
			return nil, fmt.Errorf("it has not caught up with the others: %w", ctx.Err())
		}
	}
}

// isOfStream is false for what is wrong with a consumer: one of another server counts as
// missing on this (nats-server 2.15.2), and each view of a bucket has one somewhere.
func isOfStream(e server.HealthzError) bool { return e.Type != server.HealthzErrorConsumer }
