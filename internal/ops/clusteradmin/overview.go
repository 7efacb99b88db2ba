package clusteradmin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/store/engine"
)

const kindReport = "report"

// Counters are a node's totals since it started.
type Counters struct {
	Statuses uint64 `json:"statuses"` // published through this node and accepted
	Rejected uint64 `json:"rejected"`
	metrics.Totals
}

// Report is one node's part of an Overview.
type Report struct {
	State    State        `json:"state"`
	Counters Counters     `json:"counters"`
	Usage    engine.Usage `json:"usage"`
	// Build stands in for the version of a node that has none, such as its commit.
	Build string `json:"build,omitempty"`
}

// Overview is the state of the cluster at one moment.
type Overview struct {
	Time          time.Time  `json:"time"`
	Node          string     `json:"node"`  // the node that built the overview
	Ready         bool       `json:"ready"` // every node has answered and is ready
	LatencyBounds []float64  `json:"latency_bounds"`
	Nodes         []NodeLoad `json:"nodes"`
	engine.Usage
	Silent []string `json:"silent,omitempty"`
}

// NodeLoad is a node with its counters, which a silent node lacks.
type NodeLoad struct {
	Member
	Counters *Counters `json:"counters,omitempty"`
}

// Overview asks all nodes for their state, counters and streams.
func (f *Fleet) Overview(ctx context.Context) Overview {
	o := Overview{Time: time.Now().UTC(), Node: f.peers.Self().Name, Ready: true, LatencyBounds: metrics.LatencyBounds()}
	own := peers.Reply[Report]{Node: o.Node, Value: f.local.Report()} // before the requests, so that it matches Time
	others, _ := peers.Request[Report](ctx, f.peers, kindReport, struct{}{})
	reports := append(others, own)
	states := map[string]State{}
	counters := map[string]*Counters{}
	builds := map[string]string{}
	for _, r := range reports {
		states[r.Node] = r.Value.State
		counters[r.Node] = &r.Value.Counters
		builds[r.Node] = r.Value.Build
	}
	for _, m := range f.members(states) {
		m.Version = cmp.Or(m.Version, builds[m.Name])
		o.Nodes = append(o.Nodes, NodeLoad{m, counters[m.Name]})
		_, answered := states[m.Name]
		if !answered {
			o.Silent = append(o.Silent, m.Name)
		}
		o.Ready = o.Ready && answered && m.NotReady == ""
	}
	o.Usage = mergeUsage(reports)
	return o
}

// mergeUsage merges the nodes' reports, preferring a leader's own report to those of its
// followers.
func mergeUsage(reports []peers.Reply[Report]) (all engine.Usage) {
	streams := map[string]engine.StreamUsage{}
	for _, r := range reports {
		if leader := r.Value.Usage.MetaLeader; all.MetaLeader == "" || leader == r.Node {
			all.MetaLeader = leader
		}
		for _, s := range r.Value.Usage.Streams {
			if streams[s.Name].Leader == "" || s.Leader == r.Node {
				streams[s.Name] = s
			}
		}
	}
	rank := func(s engine.StreamUsage) int {
		return -slices.Index([]string{engine.StreamRuns, engine.StreamStatus}, s.Name) // STATUS, RUNS, the rest
	}
	all.Streams = slices.AppendSeq([]engine.StreamUsage{}, maps.Values(streams))
	slices.SortFunc(all.Streams, func(a, b engine.StreamUsage) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
	})
	return all
}
