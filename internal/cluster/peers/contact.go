package peers

import (
	"time"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// Reach reports whether this node is in contact with a majority of the data nodes. Without that
// contact, they may commit changes that it does not see. A node counts as soon as it
// reconnects, because messages published in the meantime can arrive before its first hello.
//
// connected reports whether data committed by a majority can reach this node. A route to one
// data node is enough, unless that node has reported over the route that it is isolated too.
func (p *Peers) Reach() (inContact, connected bool) {
	c := p.countDataNodes()
	return c.isMajority(c.inContact), c.isMajority(c.connected) || c.mayReachMajority > 0
}

// dataNodeCounts counts data nodes, including this node if it is one.
type dataNodeCounts struct {
	all              int
	connected        int // nodes with a route to this one
	inContact        int // connected nodes that are not silent
	mayReachMajority int // other connected nodes not known to be isolated
}

func (c dataNodeCounts) isMajority(n int) bool { return c.all == 0 || n >= quorum.Majority(c.all) }

func (p *Peers) countDataNodes() (c dataNodeCounts) {
	connected := p.opts.Connected()
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.self.Stores {
		c = dataNodeCounts{all: 1, connected: 1, inContact: 1}
	}
	for _, m := range p.others {
		if !m.Stores {
			continue
		}
		c.all++
		since, hasRoute := connected[m.Name]
		if !hasRoute {
			continue
		}
		c.connected++
		silent := p.silentLocked(m, now)
		if !silent || since.After(m.lastSeen) {
			c.inContact++
		}
		if silent || since.After(m.isolatedAt) {
			c.mayReachMajority++
		}
	}
	for name, since := range connected {
		if p.others[name] == nil && now.Sub(since) < p.opts.silenceTimeout() {
			c.mayReachMajority++ // it may be a new data node that has not sent a hello yet
		}
	}
	return c
}
