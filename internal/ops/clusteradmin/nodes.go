package clusteradmin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
)

// Roles of a node.
const (
	RoleStream = "stream" // it holds streams, and serves browsers
	RoleEdge   = "edge"   // it serves browsers only
)

// State is how a node is now.
type State struct {
	Role string `json:"role,omitempty"` // RoleStream or RoleEdge
	// NotReady is why it is not ready; "" when it is.
	NotReady string `json:"not_ready,omitempty"`
	Browsers int    `json:"browsers"` // connections that are open
}

// Member is a node as operators see it.
type Member struct {
	Name    string    `json:"node"`
	Version string    `json:"version,omitempty"`
	Address string    `json:"address,omitempty"` // of its HTTP listener
	Since   time.Time `json:"since"`             // when its process began, UTC
	State
	// Heard is when a node that does not answer was heard last, UTC. What else is told of
	// it is what it said then; its State is not known.
	Heard time.Time `json:"silent_since,omitzero"`
}

// Nodes returns this node and all that are known, by name: those that are silent too.
func (f *Fleet) Nodes(ctx context.Context) []Member {
	states := map[string]State{f.peers.Self().Name: f.local.State()}
	replies, _ := peers.Request[State](ctx, f.peers, kindState, struct{}{})
	for _, r := range replies {
		states[r.Node] = r.Value
	}
	return f.members(states)
}

// members lists all known nodes by name, given the states of those that answered.
func (f *Fleet) members(states map[string]State) []Member {
	self := f.peers.Self()
	list := []Member{{Name: self.Name, Version: self.Version, Address: self.Address, Since: self.Since.UTC(), State: states[self.Name]}}
	for _, k := range f.peers.Others() {
		m := Member{Name: k.Name, Version: k.Version, Address: k.Address, Since: k.Since.UTC()}
		if state, ok := states[k.Name]; ok {
			m.State = state
		} else {
			m.Heard = k.Heard.UTC()
		}
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return list
}
