package peers

import (
	"context"
	"maps"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Barrier repeats a request until every other node has handled it, does not know its kind, or
// is partitioned. A node counts as partitioned once it has been silent long enough to have
// detected the partition itself, and its routes are closed, which drops any messages in
// transit. Barrier returns the nodes that were still pending when ctx ended.
func (p *Peers) Barrier(ctx context.Context, kind string, request any) (pending []string) {
	done := map[string]bool{}
	for {
		pending = nil
		waiting := map[string]bool{}
		connected := p.opts.Connected()
		for _, k := range p.Others() {
			if !done[k.Name] && !p.partitioned(k.Heard, connected[k.Name]) {
				pending = append(pending, k.Name)
				waiting[k.Name] = true
			}
		}
		if len(pending) == 0 || ctx.Err() != nil {
			return pending
		}
		failed := maps.Clone(waiting)
		attempt, cancel := context.WithTimeout(ctx, p.opts.RequestTimeout)
		_ = p.collect(attempt, kind, request, func(node string, m *nats.Msg) bool { // an error counts as no reply
			if m.Header.Get(noResultHeader) != handlerFailed {
				done[node] = true
				delete(failed, node)
			}
			delete(waiting, node)
			return len(waiting) > 0
		})
		cancel()
		if len(failed) > 0 {
			pause.For(ctx.Done(), p.opts.HelloInterval/10)
		}
	}
}

// partitioned takes the time of a node's last message and its entry in Options.Connected.
func (p *Peers) partitioned(lastSeen, connectedAt time.Time) bool {
	return time.Since(lastSeen) > p.opts.silenceTimeout()+p.opts.HelloInterval && connectedAt.IsZero()
}
