package peers

import (
	"context"
	"maps"
	"slices"
	"time"
)

const kindForget = "forget"

// Running reports whether the node is this one, or is in contact with this one or a data node.
func (p *Peers) Running(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.others[node]
	now := time.Now()
	if node == p.self.Name {
		return true
	}
	inContact := m != nil && !p.silentLocked(m, now)
	return inContact || p.reportedLocked(now)[node]
}

// Forget makes all reachable nodes drop a lost node without waiting for SilentRetention, and
// reports whether any of them knew it. The node is listed again if it sends a hello.
func (p *Peers) Forget(ctx context.Context, node string) (known bool) {
	replies, _ := Request[bool](ctx, p, kindForget, node)
	return p.markRemoved(node) || slices.ContainsFunc(replies, func(r Reply[bool]) bool { return r.Value })
}

func (p *Peers) markRemoved(node string) (known bool) {
	p.mu.Lock()
	m, known := p.others[node]
	if known {
		m.removed = true
	}
	p.mu.Unlock()
	p.pruneRemoved()
	return known
}

// pruneRemoved drops the nodes passed to Forget, as soon as Barrier need not wait for them.
func (p *Peers) pruneRemoved() {
	connected := p.opts.Connected()
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.others, func(name string, m *member) bool {
		return m.removed && p.partitioned(m.lastSeen, connected[name])
	})
}
