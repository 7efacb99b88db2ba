package powercut

import (
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
)

const (
	intactKind   = "intact"
	progressKind = "start"
	// peerTimeout is how long a node that may have lost writes waits for the other replicas.
	peerTimeout = 10 * time.Second
	// leaderTimeout is how long a node waits for the stream's leader to begin the epoch.
	leaderTimeout = 3 * peerTimeout
	queryInterval = 100 * time.Millisecond
)

// progress is what a node tells one that is starting.
type progress struct {
	// Serving is true once a node that stores streams has passed Check.
	Serving bool             `json:"serving"`
	Stamps  map[string]int64 `json:"stamps,omitempty"`
}

// HandleRequests registers the handlers that tell other nodes how far this one has started, and whether it
// has kept its writes. Call it before p starts.
func (g *Guard) HandleRequests(p *peers.Peers) {
	peers.Handle(p, intactKind, func(context.Context, struct{}) (bool, error) { return !g.suspect.Load(), nil })
	peers.Handle(p, progressKind, func(context.Context, struct{}) (progress, error) {
		return progress{g.serving.Load(), g.stamps.all()}, nil
	})
	peers.Handle(p, stampKind, func(_ context.Context, s stamp) (struct{}, error) {
		g.stamps.raise(map[string]int64{s.Node: s.Nanos})
		return struct{}{}, nil
	})
}

// survey is what the other nodes have replied.
type survey struct {
	serving []string        // nodes
	intact  map[string]bool // by node; nil if a node of this release is serving
}

// surveyPeers also learns the stamps that serving nodes know.
func (g *Guard) surveyPeers(ctx context.Context, p *peers.Peers) (s survey) {
	replied := map[string]bool{}
	ask := func() {
		replies, _ := peers.Request[progress](ctx, p, progressKind, struct{}{})
		for _, reply := range replies {
			replied[reply.Node] = true
			if reply.Value.Serving {
				s.serving = append(s.serving, reply.Node)
				g.stamps.raise(reply.Value.Stamps)
			}
		}
	}
	if ask(); len(s.serving) > 0 {
		return s
	}
	s.intact = queryIntact(ctx, p)
	ask() // a node may have begun to reply in between
	for node, isIntact := range s.intact {
		if isIntact && !replied[node] { // release 0.9, which serves without a new epoch
			s.serving = append(s.serving, node)
		}
	}
	return s
}

// AwaitStart is Check for a node that stores no streams. It waits until one that does is serving, because a
// status that is stored before the epoch begins would count as one of the previous epoch.
func (g *Guard) AwaitStart(ctx context.Context, p *peers.Peers, key []byte) error {
	g.key = key
	for end := time.Now().Add(leaderTimeout); len(g.surveyPeers(ctx, p).serving) == 0 && time.Now().Before(end); {
		if !pause.For(ctx.Done(), queryInterval) {
			return ctx.Err()
		}
	}
	return nil
}

// awaitTurn returns when another node is serving, or when it falls to this one to begin the epoch. Stream
// updates are not conditional, so that is left to the stream's leader. It first waits for the replicas that
// are still setting up their streams, which would write the old metadata back.
func (g *Guard) awaitTurn(ctx context.Context, p *peers.Peers) (others survey, err error) {
	for began := time.Now(); ; {
		if others = g.surveyPeers(ctx, p); others.intact == nil {
			return others, nil
		}
		s, err := g.opts.Stream.Current(ctx)
		if err != nil {
			return others, err
		}
		others.serving = slices.DeleteFunc(others.serving, func(node string) bool { return !slices.Contains(s.Replicas, node) })
		linked := g.opts.Linked()
		isSettingUp := func(node string) bool {
			_, isLinked := linked[node]
			_, replied := others.intact[node]
			return isLinked && !replied
		}
		waited := time.Since(began)
		isTurn := s.Leader == g.opts.Node && (waited > peerTimeout || !slices.ContainsFunc(s.Replicas, isSettingUp))
		if len(others.serving) > 0 || isTurn || waited > leaderTimeout {
			return others, nil
		}
		if !pause.For(ctx.Done(), queryInterval) {
			return others, ctx.Err()
		}
	}
}

// judgeInCluster begins an epoch if no other node is serving, or if the cluster may have lost writes.
func (g *Guard) judgeInCluster(ctx context.Context, p *peers.Peers) (v verdict, s State, err error) {
	others, err := g.awaitTurn(ctx, p)
	if err == nil {
		err = g.refuseOldCopy()
	}
	if err == nil {
		v.loss, s, err = g.clusterLossReason(ctx, p)
	}
	if err != nil {
		return v, s, err
	}
	if len(others.serving) > 0 {
		v.begins = v.loss != ""
		v.unrelated = v.begins
		return v, s, nil
	}
	if s, err = g.opts.Stream.Current(ctx); err != nil { // this node's replica may lag
		return v, s, err
	}
	if lost, _ := countReplicas(s.Replicas, others.intact); v.loss == "" && g.suspicion == "" && lost > len(s.Replicas)/2 {
		v.loss = "most other replicas may have lost writes"
	}
	v.begins = true
	v.doubtful = g.doubtful
	return v, s, nil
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
