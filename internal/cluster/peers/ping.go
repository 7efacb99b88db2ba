package peers

import (
	"context"

	"github.com/nats-io/nats.go"
)

// kindPing has no handler, because every release replies to a kind that it does not know.
const kindPing = "ping"

// Ping reports whether any other node replies before ctx is done.
func (p *Peers) Ping(ctx context.Context) (hasReply bool) {
	if p.nc == nil {
		return false
	}
	// A failed send looks like a missing reply.
	_ = p.collect(ctx, kindPing, nil, func(string, *nats.Msg) (more bool) {
		hasReply = true
		return false
	})
	return hasReply
}
