package externalstream

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// inProgress keeps their server from repeating the deliveries that this node has, which would use up a slow
// link. It is safe for concurrent use.
type inProgress struct {
	nc *nats.Conn

	mu            sync.Mutex        // guards the fields below
	recent, older map[uint64]string // reply subjects, by stream sequence
}

func newInProgress(nc *nats.Conn) *inProgress {
	return &inProgress{nc: nc, recent: map[uint64]string{}, older: map[uint64]string{}}
}

func (p *inProgress) add(m *message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recent[m.position.seq] = m.Reply
}

func (p *inProgress) remove(m *message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.recent, m.position.seq)
	delete(p.older, m.position.seq)
}

// renew reports progress on each delivery that is older than the interval, until ctx ends.
func (p *inProgress) renew(ctx context.Context, interval time.Duration) {
	for pause.For(ctx.Done(), interval) {
		for _, reply := range p.age() {
			_ = p.nc.Publish(reply, []byte("+WPI")) // if this fails, the message is delivered again
		}
	}
}

func (p *inProgress) age() (due []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, reply := range p.older {
		due = append(due, reply)
	}
	maps.Copy(p.older, p.recent)
	clear(p.recent)
	return due
}
