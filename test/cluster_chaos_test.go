//go:build e2e

package test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

var (
	// clusterChaosShort has each way to break a node once.
	clusterChaosShort = chaosForm{
		time: 20 * time.Second, conversations: 6, rate: 60, ours: 8, core: 4, ws: 4, sse: 3, quick: true,
		faultEvery: time.Second, publisherEvery: 3 * time.Second, endEvery: 3 * time.Second,
		stall: 5 * time.Second, settle: time.Minute, nodes: 3,
	}
	clusterChaosLong = chaosForm{
		time: 5 * time.Minute, conversations: 20, rate: 200, ours: 20, core: 10, ws: 10, sse: 6,
		faultEvery: time.Second, publisherEvery: 10 * time.Second, endEvery: 15 * time.Second,
		stall: 20 * time.Second, settle: 2 * time.Minute, nodes: 3,
	}
)

// TestClusterChaos breaks what can break among three nodes that store and one that only
// serves, while browsers and publishers come to whichever node chance picks. `make
// test-chaos-cluster` runs the long form.
func TestClusterChaos(t *testing.T) {
	form := clusterChaosShort
	if *chaosFull {
		form = clusterChaosLong
	}
	runChaos(t, form)
}

// startNodes starts the cluster, with a network in front of each node that stores: by
// that the others reach it.
func (c *chaos) startNodes() {
	if _, err := keys.Load(c.dataDir); err != nil {
		c.t.Fatal(err)
	}
	cl := &cluster{keysOf: c.dataDir, flags: []string{"--config", c.config}, ways: map[string]string{}}
	var listen []string
	for range c.form.nodes {
		way, address := startNetwork(c.t), freeAddress(c.t)
		way.setTarget(address)
		c.routes = append(c.routes, way)
		listen, cl.routes, cl.ways[address] = append(listen, address), append(cl.routes, way.address()), way.address()
	}
	for i, address := range listen {
		cl.join(c.t, fmt.Sprintf("n%d", i+1), address)
	}
	cl.joinEdge(c.t, "edge")
	for _, n := range cl.Nodes {
		if err := n.ready(); err != nil {
			c.t.Fatalf("%s: %v", n.Name, err)
		}
	}
	c.cluster, c.server = cl, cl.Nodes[0].statuswire
	c.sendTo(cl.Nodes)
}

// sendTo has new connections go to these nodes, as a load balancer does that looks at
// /readyz.
func (c *chaos) sendTo(nodes []*clusterNode) {
	var browsers, services []string
	for _, n := range nodes {
		browsers = append(browsers, strings.TrimPrefix(n.HTTP, "http://"))
		services = append(services, strings.TrimPrefix(n.NATS, "nats://"))
	}
	c.browsers.setTarget(browsers...)
	c.services.setTarget(services...)
}

// breakNodes breaks one node after the other, and the routes between them; each way
// comes once at least, when the time was too short as well. One is whole again before the
// next one breaks: of three no more than one may be missing.
func (c *chaos) breakNodes(ctx, giveUp context.Context) {
	var breaking sync.WaitGroup
	for i, way := range c.routes {
		breaking.Go(func() { c.breakLinks(ctx, giveUp, way, "route", 3*c.form.endEvery, uint64(10+i)) })
	}
	ways := []struct {
		name string
		do   func(*clusterNode)
	}{
		{"node kill -9", func(n *clusterNode) { n.Kill() }},
		{"node SIGTERM", func(n *clusterNode) {
			if err := n.Stop(); err != nil {
				c.t.Errorf("%s did not end cleanly: %v", n.Name, err)
			}
		}},
		{"node stands still", func(n *clusterNode) {
			thaw := n.freeze(c.t)
			c.sleep(giveUp, time.Second+time.Duration(c.random.Int64N(int64(c.form.stall))))
			thaw()
		}},
	}
	order := c.random.Perm(len(ways))
	for i := 0; ctx.Err() == nil || i < len(ways); i++ {
		c.sleep(giveUp, c.form.endEvery/2+time.Duration(c.random.Int64N(int64(c.form.endEvery))))
		if giveUp.Err() != nil {
			break
		}
		n := c.cluster.Nodes[c.random.IntN(len(c.cluster.Nodes))]
		way := ways[order[i%len(order)]]
		c.sendTo(c.cluster.others(n))
		c.note("%s: %s", n.Name, way.name)
		way.do(n)
		c.note("%s: that is over", n.Name)
		c.count(way.name, 1)
		select {
		case <-n.ended:
			n.start(c.t)
		default: // it stood still
		}
		if err := n.ready(); err != nil {
			c.t.Errorf("%s: %v", n.Name, err)
			break
		}
		c.note("%s: ready", n.Name)
		c.sendTo(c.cluster.Nodes)
	}
	breaking.Wait()
	for _, way := range c.routes {
		way.heal()
	}
}

func (c *chaos) sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
