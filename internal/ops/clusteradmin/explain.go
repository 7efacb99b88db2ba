package clusteradmin

import (
	"context"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/cluster/peers"
)

// Explain explains the decision on a user's SUB or PUB, on each node where the user is
// connected. If there is none, it explains the decision for a new connection to this node. Only
// errors from this node are returned.
func (f *Fleet) Explain(ctx context.Context, q session.Question) (session.Explanation, error) {
	replies, silent := peers.Request[*session.Explanation](ctx, f.peers, kindWhy, q)
	own, err := f.explainIfConnected(ctx, q)
	if err != nil {
		return session.Explanation{}, err
	}
	var all []peers.Reply[*session.Explanation]
	for _, r := range append(replies, peers.Reply[*session.Explanation]{Node: f.peers.Self().Name, Value: own}) {
		if r.Value != nil {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b peers.Reply[*session.Explanation]) int { return strings.Compare(a.Node, b.Node) })
	var x session.Explanation
	switch len(all) {
	case 0:
		x, err = f.local.Explain(ctx, q)
	case 1:
		x = *all[0].Value
	default:
		x = mergeExplanations(all)
	}
	x.Silent = silent
	return x, err
}

// explainIfConnected explains the decision for the user's connections on this node, or returns
// nil if there are none.
func (f *Fleet) explainIfConnected(ctx context.Context, q session.Question) (*session.Explanation, error) {
	if len(f.local.Sessions(session.Filter{User: q.User, Limit: 1})) == 0 {
		return nil, nil
	}
	x, err := f.local.Explain(ctx, q)
	return &x, err
}

// mergeExplanations concatenates the steps of all nodes. The result is allowed only if every
// node allows it.
func mergeExplanations(all []peers.Reply[*session.Explanation]) session.Explanation {
	x := session.Explanation{Question: all[0].Value.Question, Allowed: true}
	var refused []string
	for _, r := range all {
		for _, step := range r.Value.Steps {
			step.Node = r.Node
			x.Steps = append(x.Steps, step)
		}
		x.Sessions = append(x.Sessions, r.Value.Sessions...)
		if !r.Value.Allowed {
			x.Allowed = false
			x.Answer = r.Value.Answer
			refused = append(refused, r.Node)
		}
	}
	decision := session.Step{Name: "verdict", Found: "allowed on all nodes that have a connection of the user", From: "the steps above"}
	if !x.Allowed {
		decision.Found = "refused on " + strings.Join(refused, ", ") + ": " + x.Answer
	}
	x.Steps = append(x.Steps, decision)
	return x
}
