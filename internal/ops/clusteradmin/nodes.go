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
	RoleStream = "stream" // stores streams and serves clients
	RoleEdge   = "edge"   // only serves clients
)

// State is the current state of a node.
type State struct {
	Role string `json:"role,omitempty"` // RoleStream or RoleEdge
	// NotReady is the reason why the node is not ready, or "" if it is.
	NotReady string `json:"not_ready,omitempty"`
	Browsers int    `json:"browsers"` // open client connections
	// ExternalNATS is nil unless the node has that setting.
	ExternalNATS *ExternalNATS `json:"external_nats,omitempty"`
}

// ExternalNATS describes a node's connection to another NATS system, as externalnats.Stats does.
type ExternalNATS struct {
	State  string `json:"state"`
	Server string `json:"server,omitempty"`
	Error  string `json:"error,omitempty"`
}

// Member describes a node for operators.
type Member struct {
	Name    string    `json:"node"`
	Version string    `json:"version,omitempty"`
	Address string    `json:"address,omitempty"` // address of the HTTP listener
	Since   time.Time `json:"since"`             // process start time, UTC
	State
	// Heard is the time of the last message, in UTC, from a node that did not reply, and
	// otherwise zero. For such a node the other fields hold its last announcement, and State is
	// zero.
	Heard time.Time `json:"silent_since,omitzero"`
}

// Nodes returns all known nodes, including this one and silent ones, sorted by name.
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
