package peers

import (
	"time"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// Reach says whether this node hears most of those that store: without them they may agree on
// something that it does not know. One that is back counts as heard: it is there before it is,
// and so may be what was published meanwhile.
//
// linked is whether what they agree on can come here. A connection to one of them will do for
// that, unless that one has said over it that it is apart as well.
func (p *Peers) Reach() (inContact, connected bool) {
	c := p.countDataNodes()
	return c.isMajority(c.inContact), c.isMajority(c.connected) || c.mayReachMajority > 0
}

// count is of the nodes that store, this one too if it does.
type dataNodeCounts struct {
	all              int
	connected        int // that this node is connected to
	inContact        int // of those, that it hears
	mayReachMajority int // of the linked, others that may be connected to most
}

func (c dataNodeCounts) isMajority(n int) bool { return c.all == 0 || n >= quorum.Majority(c.all) }

func (p *Peers) countDataNodes() (c dataNodeCounts) {
	connected, now := p.opts.Connected(), time.Now()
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
			c.mayReachMajority++ // it may have joined meanwhile, and has yet to say what it is
		}
	}
	return c
}
