package powercut

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
)

const (
	intactKind = "intact"
	// peerTimeout is how long a node that may have lost writes waits for the other replicas.
	peerTimeout   = 10 * time.Second
	queryInterval = 250 * time.Millisecond
)

// HandleRequests registers the handler that tells other nodes whether this one has kept its
// writes. Call it before p starts.
func (g *Guard) HandleRequests(p *peers.Peers) {
	peers.Handle(p, intactKind, func(context.Context, struct{}) (bool, error) { return !g.suspect.Load(), nil })
}

// clusterLossReason returns why the cluster as a whole may have lost writes, or "". An acknowledged write
// reached a majority of the replicas, so it survives unless a majority may have lost writes.
func (g *Guard) clusterLossReason(ctx context.Context, p *peers.Peers) (reason string, s State, err error) {
	if s, ok := g.opts.Stream.Local(); ok && g.suspicion == "" && !g.lastSeen.isAheadOf(s) {
		return "", s, nil
	}
	intact := map[string]bool{}
	wasShort := false
	for end := time.Now().Add(peerTimeout); ; {
		if g.suspicion != "" {
			intact = queryIntact(ctx, p)
			intact[g.opts.Node] = false
		}
		// Read the state after the replies, because a node reports itself intact once it has
		// changed the epoch.
		if s, err = g.opts.Stream.Current(ctx); err != nil {
			return "", s, err
		}
		lost, unknown := countReplicas(s.Replicas, intact)
		majority := len(s.Replicas)/2 + 1
		switch short := g.lastSeen.isAheadOf(s); {
		case short && wasShort:
			return reasonStreamTruncated, s, nil
		case short: // a lagging follower may reply during an election
			wasShort = true
		case g.suspicion == "" || history.WritesLostAt(s.Metadata).After(g.handledLossAt):
			return "", s, nil
		case g.suspicion == reasonRestored: // replicas that were restored without a mark count as intact
			return reasonRestored, s, nil
		case lost+unknown < majority:
			return "", s, nil
		case lost >= majority || time.Now().After(end):
			return g.suspicion + ", and too few other replicas are known to be complete", s, nil
		}
		if !pause.For(ctx.Done(), queryInterval) {
			return "", s, ctx.Err()
		}
	}
}

// queryIntact returns whether each node has kept its writes.
func queryIntact(ctx context.Context, p *peers.Peers) map[string]bool {
	intact := map[string]bool{}
	replies, _ := peers.Request[bool](ctx, p, intactKind, struct{}{})
	for _, reply := range replies {
		intact[reply.Node] = reply.Value
	}
	return intact
}

func countReplicas(replicas []string, intact map[string]bool) (lost, unknown int) {
	for _, node := range replicas {
		if ok, answered := intact[node]; !answered {
			unknown++
		} else if !ok {
			lost++
		}
	}
	return lost, unknown
}
