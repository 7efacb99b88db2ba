package externalstream

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// claims keeps their server from repeating the deliveries that this node has, which would use up a slow
// link. It is safe for concurrent use.
type claims struct {
	nc *nats.Conn

	mu            sync.Mutex        // guards the fields below
	recent, older map[uint64]string // reply subjects, by stream sequence
}

func newClaims(nc *nats.Conn) *claims {
	return &claims{nc: nc, recent: map[uint64]string{}, older: map[uint64]string{}}
}

func (c *claims) add(m *message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent[m.position.seq] = m.Reply
}

func (c *claims) remove(m *message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.recent, m.position.seq)
	delete(c.older, m.position.seq)
}

// renew reports progress on each delivery that is older than the interval, until ctx ends.
func (c *claims) renew(ctx context.Context, interval time.Duration) {
	for pause.For(ctx.Done(), interval) {
		for _, reply := range c.age() {
			_ = c.nc.Publish(reply, []byte("+WPI")) // if this fails, the message is delivered again
		}
	}
}

func (c *claims) age() (due []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, reply := range c.older {
		due = append(due, reply)
	}
	maps.Copy(c.older, c.recent)
	clear(c.recent)
	return due
}
