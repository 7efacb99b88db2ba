//go:build scenario

package scenario

import (
	"time"

	"github.com/statuswire/statuswire/internal/testutil/proxytest"
)

// link is one client's way to the servers. Each client has its own, so that a connection fault
// has a known victim.
type link struct {
	*proxytest.Proxy
	name     string
	user     string // "" for a service
	address  func(*node) string
	pinned   *node // the only node that the client can reach; nil behind the balancer
	reliable bool  // it gets no connection faults

	// world.mu guards these.
	faults      []moment
	unreachable bool
}

func (w *world) addLink(l *link) *link {
	l.Proxy = proxytest.Start(w.t)
	l.Observe(func(target string) {
		if target != "" {
			w.trace("%s connects to %s", l.name, target)
		}
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.links = append(w.links, l)
	w.routeLocked(l)
	return l
}

// routeLocked sends a link's new connections to the ready nodes. Open connections stay.
func (w *world) routeLocked(l *link) {
	var targets []string
	for _, n := range w.nodes {
		isBalanced := l.pinned == nil && n.ready.Load()
		if isBalanced || l.pinned == n || !w.plan.cluster {
			targets = append(targets, l.address(n))
		}
	}
	if l.unreachable {
		targets = nil
	}
	l.SetTarget(targets...)
}

// followReadiness is the balancer's health check of one node.
func (w *world) followReadiness(n *node) {
	for {
		if ready := n.checkReady(w.ctx); n.ready.Swap(ready) != ready {
			w.log(n.name, "%s: ready is %t", n, ready)
			w.mu.Lock()
			for _, l := range w.links {
				w.routeLocked(l)
			}
			w.mu.Unlock()
		}
		if !w.sleep(time.Second) {
			return
		}
	}
}
