package limitsync

import (
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Message kinds.
const (
	kindUpdate = "tally"
	kindResync = "tally-missed"
)

// update is the message in which a node publishes its counts.
type update struct {
	ProcessStart int64  `json:"began"`         // a new value means that the node restarted
	Number       uint64 `json:"number"`        // sequence number, from 1
	All          bool   `json:"all,omitempty"` // replaces all earlier connection counts

	Connections map[status.UserID]int `json:"connections,omitempty"` // current totals on the sending node
	Failures    map[netip.Prefix]int  `json:"failures,omitempty"`    // since the last message
	Changes     map[status.UserID]int `json:"changes,omitempty"`     // since the last message
}

// remoteNode is the last known state of another node.
type remoteNode struct {
	processStart int64
	number       uint64
	complete     bool // no update to connections has been missed
	lastSeen     time.Time
	connections  map[status.UserID]int
}

// handleUpdate applies an update from another node.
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
	o.number = m.Number
	o.lastSeen = now
	if m.All {
		before := o.connections
		o.connections = map[status.UserID]int{}
		o.complete = true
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

// updateRemoteCountLocked passes the user's total connections on all other nodes to the
// limiter.
func (t *Syncer) updateRemoteCountLocked(u status.UserID) {
	n := 0
	for _, o := range t.others {
		n += o.connections[u]
	}
	t.limits.Connections.SetRemote(u, n)
}

// removeNodeLocked drops a node and its connections.
func (t *Syncer) removeNodeLocked(node string) {
	o := t.others[node]
	delete(t.others, node)
	if o != nil {
		for u := range o.connections {
			t.updateRemoteCountLocked(u)
		}
	}
}

// checkNodes drops silent nodes, and requests full counts from nodes whose updates had a gap.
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

// handleResync handles a request for the full counts of the target node.
func (t *Syncer) handleResync(_, target string) {
	if target == t.peers.Self().Name {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.resyncRequested = true
	}
}
