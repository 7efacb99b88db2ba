package freshness

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	kindRemoval = "removal"
	kindPassOn  = "removal-pass-on"
	retryDelay  = 50 * time.Millisecond
)

// removal announces a write that may have removed access.
type removal struct {
	Bucket   string `json:"bucket"`
	Revision uint64 `json:"revision"`
}

// missedRemoval is a removal for the nodes that its sender cannot reach. The data nodes pass it on.
type missedRemoval struct {
	Removal removal  `json:"removal"`
	Nodes   []string `json:"nodes"`
}

// confirmation is a node's promise to serve no client without a removal.
type confirmation struct {
	// Deferred means that the node has no lease, and applies the removal before it gets one.
	Deferred bool `json:"deferred,omitempty"`
}

// confirmations are keyed by node.
type confirmations map[string]confirmation

// Enforce returns when no node can serve a client without the bucket's revision. That takes one round
// trip, or up to Duration if a node may hold a lease and does not confirm it.
func (l *Lease) Enforce(ctx context.Context, bucket string, revision uint64) error {
	r := removal{bucket, revision}
	if l.deps.Peers.Alone() {
		_, err := l.apply(ctx, r)
		return err
	}
	got := confirmations{}
	var majorityAt time.Time // when the last stale lease may have been renewed
	for {
		l.collect(ctx, r, got)
		lacking := l.lacking(got)
		if majorityAt.IsZero() && !mayFormMajority(lacking, l.deps.Peers.DataNodes()) {
			majorityAt = time.Now()
		}
		if !majorityAt.IsZero() {
			lacking = slices.DeleteFunc(lacking, func(h peers.Holder) bool { return got[h.Name].Deferred || hasExpired(h, majorityAt) })
			if len(lacking) == 0 {
				return nil
			}
		}
		if !pause.For(ctx.Done(), retryDelay) {
			return fmt.Errorf("no confirmation from %s", strings.Join(namesOf(lacking), ", "))
		}
	}
}

// collect asks every node once to apply a removal, and adds the replies to got.
func (l *Lease) collect(ctx context.Context, r removal, got confirmations) {
	if own, err := l.apply(ctx, r); err == nil {
		got[l.deps.Peers.Self().Name] = own
	}
	peers.RequestEach(ctx, l.deps.Peers, kindRemoval, r, func(node string, c confirmation) bool {
		got[node] = c
		return len(l.lacking(got)) > 0
	})
	cutOff := slices.DeleteFunc(l.lacking(got), func(h peers.Holder) bool { return h.IsInContact || time.Since(h.AliveAt) >= Duration })
	if len(cutOff) == 0 {
		return
	}
	peers.RequestEach(ctx, l.deps.Peers, kindPassOn, missedRemoval{r, namesOf(cutOff)}, func(_ string, passed confirmations) bool {
		maps.Copy(got, passed)
		return len(passed) < len(cutOff)
	})
}

func (l *Lease) passOn(ctx context.Context, m missedRemoval) (confirmations, error) {
	got := confirmations{}
	if !l.deps.Peers.Self().Stores { // only a data node can renew a lease
		return got, nil
	}
	peers.RequestEach(ctx, l.deps.Peers, kindRemoval, m.Removal, func(node string, c confirmation) bool {
		if slices.Contains(m.Nodes, node) {
			got[node] = c
		}
		return len(got) < len(m.Nodes)
	})
	return got, nil
}

// apply returns when the removal is in effect for this node's clients.
func (l *Lease) apply(ctx context.Context, r removal) (confirmation, error) {
	if view := l.deps.Views[r.Bucket]; view != nil {
		if view.Revision() < r.Revision && l.deferRemoval() {
			return confirmation{Deferred: true}, nil
		}
		limited, cancel := context.WithTimeout(ctx, renewTimeout)
		defer cancel()
		if err := l.reach(limited, view, r.Revision); err != nil {
			return confirmation{}, err
		}
	}
	return confirmation{}, l.awaitClients(ctx)
}

// deferRemoval reports whether the lease has ended. If so, only a later read from the leaders renews it.
func (l *Lease) deferRemoval() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.deps.Peers.Alone() || time.Since(l.asOf) < Duration {
		return false
	}
	l.deferredAt = time.Now()
	return true
}

// lacking returns the nodes that may hold a lease, or help to renew one, and have not applied a removal.
func (l *Lease) lacking(got confirmations) []peers.Holder {
	return slices.DeleteFunc(l.deps.Peers.Holders(), func(h peers.Holder) bool {
		c, hasReplied := got[h.Name]
		return hasReplied && !c.Deferred
	})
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

func namesOf(nodes []peers.Holder) []string {
	names := make([]string, len(nodes))
	for i, h := range nodes {
		names[i] = h.Name
	}
	return names
}
