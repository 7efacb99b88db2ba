package peers

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

// kindPing has no handler, because a node replies to a kind that it does not know.
const kindPing = "ping"

// PingMajority reports whether a majority of the data nodes, which may include this one, replies
// before ctx is done. It must not be called on a standalone server.
func (p *Peers) PingMajority(ctx context.Context) bool {
	missing := quorum.Majority(p.DataNodes())
	if p.Self().Stores {
		missing--
	}
	// A failed send looks like missing replies.
	_ = p.collect(ctx, kindPing, nil, func(node string, _ *nats.Msg) (more bool) {
		if p.isDataNode(node) {
			missing--
		}
		return missing > 0
	})
	return missing == 0
}

func (p *Peers) isDataNode(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.others[name]
	return m != nil && m.Stores
}
