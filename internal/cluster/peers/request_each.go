package peers

import (
	"context"
	"encoding/json"

	"github.com/nats-io/nats.go"
)

// RequestEach is like Request, for callers that may not need every reply. It passes each reply
// to onReply as it arrives, until onReply returns false, all nodes have replied, or
// Options.RequestTimeout has passed.
func RequestEach[A any](ctx context.Context, p *Peers, kind string, request any, onReply func(node string, reply A) (more bool)) {
	if p.nc == nil {
		return
	}
	waiting := map[string]bool{}
	for _, other := range p.Others() {
		if !other.Silent {
			waiting[other.Name] = true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, p.opts.RequestTimeout)
	defer cancel()
	// A failed send looks like missing replies, which the caller must handle anyway.
	_ = p.collect(ctx, kind, request, func(node string, m *nats.Msg) bool {
		delete(waiting, node)
		var reply A
		if m.Header.Get(noResultHeader) == "" && json.Unmarshal(m.Data, &reply) == nil && !onReply(node, reply) {
			return false
		}
		return len(waiting) > 0
	})
}
