//go:build scenario

package scenario

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/proxytest"
)

const maxStall = 5 * time.Second

// connectionFaults break one client's connection, also during a node fault.
var connectionFaults = registry[func(*proxytest.Conn, *rand.Rand)]{
	"is reset":                    func(c *proxytest.Conn, _ *rand.Rand) { c.Cut() },
	"is cut without notice":       func(c *proxytest.Conn, _ *rand.Rand) { c.Blackhole() },
	"is reset only at its node":   func(c *proxytest.Conn, _ *rand.Rand) { c.ResetServer() },
	"is reset only at the client": func(c *proxytest.Conn, _ *rand.Rand) { c.ResetClient() },
	"stalls":                      func(c *proxytest.Conn, random *rand.Rand) { c.Stall(between(random, time.Second, maxStall)) },
}

func (w *world) breakConnections(ctx context.Context) {
	w.mu.Lock()
	links := slices.DeleteFunc(slices.Clone(w.links), func(l *link) bool { return l.reliable })
	w.mu.Unlock()
	for i := 0; ; i++ {
		random := w.plan.random("connection", i)
		if !sleep(ctx, between(random, 500*time.Millisecond, 2*time.Second)) {
			return
		}
		l := pick(random, links)
		name := pick(random, connectionFaults.names())
		conn := l.Pick(random)
		w.mu.Lock()
		breaks := conn != nil && !w.inLongFault
		if breaks {
			l.faults = append(l.faults, w.now())
		}
		w.mu.Unlock()
		if breaks {
			w.log(l.user, "a connection of %s %s", l.name, name)
			connectionFaults[name](conn, random)
		}
	}
}
