package freshness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	kindRemoval = "removal"
	retryDelay  = 50 * time.Millisecond
)

// removal announces a write that may have removed access.
type removal struct {
	Bucket   string `json:"bucket"`
	Revision uint64 `json:"revision"`
}

// Enforce returns when no node can serve a client without the bucket's revision. That takes one round
// trip, or Duration if a node may be running and does not confirm it.
func (l *Lease) Enforce(ctx context.Context, bucket string, revision uint64) error {
	r := removal{bucket, revision}
	self := l.deps.Peers.Self().Name
	applied := map[string]bool{}
	var majorityAt time.Time // when the last stale lease may have been renewed
	for {
		if !applied[self] {
			_, err := l.apply(ctx, r)
			applied[self] = err == nil
		}
		if applied[self] && l.deps.Peers.Alone() {
			return nil
		}
		peers.RequestEach(ctx, l.deps.Peers, kindRemoval, r, func(node string, _ struct{}) bool {
			applied[node] = true
			return len(l.lacking(applied)) > 0
		})
		lacking := l.lacking(applied)
		if majorityAt.IsZero() && !mayFormMajority(lacking, l.deps.Peers.DataNodes()) {
			majorityAt = time.Now()
		}
		if !majorityAt.IsZero() {
			lacking = slices.DeleteFunc(lacking, func(h peers.Holder) bool { return hasExpired(h, majorityAt) })
			if len(lacking) == 0 {
				return nil
			}
		}
		if !pause.For(ctx.Done(), retryDelay) {
			return fmt.Errorf("no confirmation from %s", namesOf(lacking))
		}
	}
}

// apply returns when the removal is in effect for this node's clients.
func (l *Lease) apply(ctx context.Context, r removal) (struct{}, error) {
	if view := l.deps.Views[r.Bucket]; view != nil {
		limited, cancel := context.WithTimeout(ctx, renewTimeout)
		defer cancel()
		if err := view.CatchUp(limited, r.Revision); err != nil {
			return struct{}{}, err
		}
	}
	l.awaitClients(ctx)
	return struct{}{}, nil
}

// lacking returns the nodes that may hold a lease and have not applied a removal.
func (l *Lease) lacking(applied map[string]bool) []peers.Holder {
	return slices.DeleteFunc(l.deps.Peers.Holders(), func(h peers.Holder) bool { return applied[h.Name] })
}

// mayFormMajority reports whether these nodes could renew a lease among themselves.
func mayFormMajority(nodes []peers.Holder, dataNodes int) bool {
	count := 0
	for _, h := range nodes {
		if h.Stores && time.Since(h.AliveAt) < Duration {
			count++
		}
	}
	return count >= quorum.Majority(dataNodes)
}

// hasExpired reports whether a node has lost any lease that it got before a majority had the removal.
func hasExpired(h peers.Holder, majorityAt time.Time) bool {
	return time.Since(majorityAt) >= Duration || time.Since(h.AliveAt) >= Duration
}

func namesOf(nodes []peers.Holder) string {
	names := make([]string, len(nodes))
	for i, h := range nodes {
		names[i] = h.Name
	}
	return strings.Join(names, ", ")
}
