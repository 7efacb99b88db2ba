package limitsync

import (
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Kinds of what nodes tell.
const (
	kindUpdate = "tally"
	kindResync = "tally-missed"
)

// told is one message.
type update struct {
	ProcessStart int64  `json:"began"`         // of its process; another one starts anew
	Number       uint64 `json:"number"`        // 1, 2, …
	All          bool   `json:"all,omitempty"` // what was told of connections before does not hold any more

	Connections map[status.UserID]int `json:"connections,omitempty"` // that the user has there now
	Failures    map[netip.Prefix]int  `json:"failures,omitempty"`    // since the last message
	Changes     map[status.UserID]int `json:"changes,omitempty"`     // likewise
}

// other is another node, as far as it was heard.
type remoteNode struct {
	processStart int64
	number       uint64
	complete     bool // connections are all that it has
	lastSeen     time.Time
	connections  map[status.UserID]int
}

// hear takes in what a node tells.
func (t *Syncer) handleUpdate(node string, m update) {
	now := time.Now()
	t.mu.Lock()
	o := t.others[node]
	if o == nil || o.processStart != m.ProcessStart {
		t.removeNodeLocked(node)
		o = &remoteNode{processStart: m.ProcessStart, complete: m.Number == 1, connections: map[status.UserID]int{}}
		t.others[node] = o
	} else if m.Number != o.number+1 {
		o.complete = false
	}
	o.number, o.lastSeen = m.Number, now
	if m.All {
		before := o.connections
		o.connections, o.complete = map[status.UserID]int{}, true
		for u := range before {
			t.updateRemoteCountLocked(u)
		}
	}
	for u, n := range m.Connections {
		switch {
		case n <= 0:
			delete(o.connections, u)
		case len(o.connections) < maxUsers:
			o.connections[u] = n
		}
		t.updateRemoteCountLocked(u)
	}
	t.mu.Unlock()

	for network, n := range m.Failures {
		t.limits.Failures.AddMany(now, network, n)
	}
	for u, n := range m.Changes {
		t.limits.AddChanges(u, n)
	}
}

// sumLocked has the limits count the user's connections on all other nodes; mu is held.
func (t *Syncer) updateRemoteCountLocked(u status.UserID) {
	n := 0
	for _, o := range t.others {
		n += o.connections[u]
	}
	t.limits.Connections.Elsewhere(u, n)
}

// leaveLocked forgets a node and its connections; mu is held.
func (t *Syncer) removeNodeLocked(node string) {
	o := t.others[node]
	delete(t.others, node)
	if o != nil {
		for u := range o.connections {
			t.updateRemoteCountLocked(u)
		}
	}
}

// review forgets the nodes that are silent, and asks those again of whom something was
// missed.
func (t *Syncer) checkNodes() {
	t.mu.Lock()
	var incomplete []string
	for node, o := range t.others {
		switch {
		case time.Since(o.lastSeen) > t.nodeTimeout:
			t.removeNodeLocked(node)
		case !o.complete:
			incomplete = append(incomplete, node)
		}
	}
	t.mu.Unlock()
	for _, node := range incomplete {
		t.peers.Tell(kindResync, node)
	}
}

// again hears that somebody has missed something of a node.
func (t *Syncer) handleResync(_, target string) {
	if target == t.peers.Self().Name {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.resyncRequested = true
	}
}
