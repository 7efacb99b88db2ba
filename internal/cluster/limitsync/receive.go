package limitsync

import (
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Kinds of what nodes tell.
const (
	kindTally  = "tally"
	kindMissed = "tally-missed"
)

// told is one message.
type told struct {
	Began  int64  `json:"began"`         // of its process; another one starts anew
	Number uint64 `json:"number"`        // 1, 2, …
	All    bool   `json:"all,omitempty"` // what was told of connections before does not hold any more

	Connections map[status.UserID]int `json:"connections,omitempty"` // that the user has there now
	Failures    map[netip.Prefix]int  `json:"failures,omitempty"`    // since the last message
	Changes     map[status.UserID]int `json:"changes,omitempty"`     // likewise
}

// other is another node, as far as it was heard.
type other struct {
	began       int64
	number      uint64
	whole       bool // connections are all that it has
	heard       time.Time
	connections map[status.UserID]int
}

// hear takes in what a node tells.
func (t *Tally) hear(node string, m told) {
	now := time.Now()
	t.mu.Lock()
	o := t.others[node]
	if o == nil || o.began != m.Began {
		t.leaveLocked(node)
		o = &other{began: m.Began, whole: m.Number == 1, connections: map[status.UserID]int{}}
		t.others[node] = o
	} else if m.Number != o.number+1 {
		o.whole = false
	}
	o.number, o.heard = m.Number, now
	if m.All {
		before := o.connections
		o.connections, o.whole = map[status.UserID]int{}, true
		for u := range before {
			t.sumLocked(u)
		}
	}
	for u, n := range m.Connections {
		switch {
		case n <= 0:
			delete(o.connections, u)
		case len(o.connections) < maxUsers:
			o.connections[u] = n
		}
		t.sumLocked(u)
	}
	t.mu.Unlock()

	for network, n := range m.Failures {
		t.limits.Failures.AddMany(now, network, n)
	}
	for u, n := range m.Changes {
		t.limits.Changed(u, n)
	}
}

// sumLocked has the limits count the user's connections on all other nodes; mu is held.
func (t *Tally) sumLocked(u status.UserID) {
	n := 0
	for _, o := range t.others {
		n += o.connections[u]
	}
	t.limits.Connections.Elsewhere(u, n)
}

// leaveLocked forgets a node and its connections; mu is held.
func (t *Tally) leaveLocked(node string) {
	o := t.others[node]
	delete(t.others, node)
	if o != nil {
		for u := range o.connections {
			t.sumLocked(u)
		}
	}
}

// review forgets the nodes that are silent, and asks those again of whom something was
// missed.
func (t *Tally) review() {
	t.mu.Lock()
	var missed []string
	for node, o := range t.others {
		switch {
		case time.Since(o.heard) > t.silence:
			t.leaveLocked(node)
		case !o.whole:
			missed = append(missed, node)
		}
	}
	t.mu.Unlock()
	for _, node := range missed {
		t.peers.Tell(kindMissed, node)
	}
}

// again hears that somebody has missed something of a node.
func (t *Tally) again(_, of string) {
	if of == t.peers.Self().Name {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.missed = true
	}
}
