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
func (p *Peers) Reach() (heard, linked bool) {
	c := p.count()
	return c.most(c.heard), c.most(c.linked) || c.informed > 0
}

// count is of the nodes that store, this one too if it does.
type count struct {
	all      int
	linked   int // that this node is connected to
	heard    int // of those, that it hears
	informed int // of the linked, others that may be connected to most
}

func (c count) most(n int) bool { return c.all == 0 || n >= quorum.Majority(c.all) }

func (p *Peers) count() (c count) {
	connected, now := p.opts.Linked(), time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.self.Stores {
		c = count{all: 1, linked: 1, heard: 1}
	}
	for _, m := range p.others {
		if !m.Stores {
			continue
		}
		c.all++
		since, linked := connected[m.Name]
		if !linked {
			continue
		}
		c.linked++
		silent := p.silentLocked(m, now)
		if !silent || since.After(m.heard) {
			c.heard++
		}
		if silent || since.After(m.apart) {
			c.informed++
		}
	}
	for name, since := range connected {
		if p.others[name] == nil && now.Sub(since) < p.opts.missed() {
			c.informed++ // it may have joined meanwhile, and has yet to say what it is
		}
	}
	return c
}
