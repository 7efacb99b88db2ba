package peers

import (
	"context"
	"encoding/json"

	"github.com/nats-io/nats.go"
)

// AskEach is Ask for a caller that may not need every answer. It passes each one to take as it
// arrives, until take returns false, all nodes have replied, or Options.Patience has passed.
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
	// A request that cannot be sent has no answers, which the caller has to expect anyway.
	_ = p.collect(ctx, kind, request, func(node string, m *nats.Msg) bool {
		delete(waiting, node)
		var reply A
		if m.Header.Get(noResultHeader) == "" && json.Unmarshal(m.Data, &reply) == nil && !onReply(node, reply) {
			return false
		}
		return len(waiting) > 0
	})
}
