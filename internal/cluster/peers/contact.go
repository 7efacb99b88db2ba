package peers

import (
	"time"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// minDataNodes is the size of the smallest cluster. A node that knows of fewer has not met the
// others, or they have stopped.
const minDataNodes = 3

// Exposure reports whether data committed by a majority can reach this node. A route to one data
// node is enough, unless that node has reported over the route that it is isolated too. until is
// the latest time at which such data may have arrived over a route that has closed since.
func (p *Peers) Exposure() (connected bool, until time.Time) {
	c := p.countDataNodes()
	p.mu.Lock()
	defer p.mu.Unlock()
	return c.isMajority(c.connected) || c.mayReachMajority > 0, p.exposedAt.Add(p.opts.HelloInterval)
}

// DataNodes returns the number of data nodes, including the silent ones and this one.
func (p *Peers) DataNodes() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dataNodesLocked()
}

func (p *Peers) dataNodesLocked() (count int) {
	if p.self.Stores {
		count++
	}
	for _, m := range p.others {
		if m.Stores {
			count++
		}
	}
	return max(count, minDataNodes)
}

// dataNodeCounts counts data nodes, including this node if it is one.
type dataNodeCounts struct {
	all              int
	connected        int // nodes with a route to this one
	mayReachMajority int // other connected nodes not known to be isolated
}

func (c dataNodeCounts) isMajority(n int) bool { return n >= quorum.Majority(c.all) }

func (p *Peers) countDataNodes() (c dataNodeCounts) {
	connected := p.opts.Connected()
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	c.all = p.dataNodesLocked()
	if p.self.Stores {
		c.connected++
	}
	for name, since := range connected {
		m := p.others[name]
		isUnknown := m == nil && now.Sub(since) < p.opts.silenceTimeout() // it may be a data node that has not sent a hello yet
		isDataNode := m != nil && m.Stores
		if isDataNode {
			c.connected++
		}
		if isUnknown || (isDataNode && (p.silentLocked(m, now) || since.After(m.isolatedAt))) {
			c.mayReachMajority++
			p.exposeLocked(since) // messages can arrive before the first hello
		}
	}
	return c
}

func (p *Peers) exposeLocked(at time.Time) {
	if at.After(p.exposedAt) {
		p.exposedAt = at
	}
}
