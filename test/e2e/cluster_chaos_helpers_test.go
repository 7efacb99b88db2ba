package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

// startNodes starts the cluster. Routes to each data node go through a proxy.
func (c *chaosRun) startNodes() {
	if _, err := keys.Load(c.dataDir); err != nil {
		c.t.Fatal(err)
	}
	cl := &cluster{keysDir: c.dataDir, flags: []string{"--config", c.config}, advertised: map[string]string{}}
	var listen []string
	for range c.profile.nodes {
		proxy, address := startProxy(c.t), freeAddress(c.t)
		proxy.setTarget(address)
		c.routes = append(c.routes, proxy)
		listen, cl.routes, cl.advertised[address] = append(listen, address), append(cl.routes, proxy.address()), proxy.address()
	}
	for i, address := range listen {
		cl.join(c.t, fmt.Sprintf("n%d", i+1), address)
	}
	cl.joinEdge(c.t, "edge")
	for _, n := range cl.Nodes {
		if err := n.waitReady(); err != nil {
			c.t.Fatalf("%s: %v", n.Name, err)
		}
	}
	c.cluster, c.server = cl, cl.Nodes[0].statuswire
	c.routeTo(cl.Nodes)
}

// routeTo sends new connections to the given nodes, like a load balancer that checks /readyz.
func (c *chaosRun) routeTo(nodes []*clusterNode) {
	var clientAddrs, services []string
	for _, n := range nodes {
		clientAddrs = append(clientAddrs, strings.TrimPrefix(n.HTTP, "http://"))
		services = append(services, strings.TrimPrefix(n.NATS, "nats://"))
	}
	c.clientProxy.setTarget(clientAddrs...)
	c.serviceProxy.setTarget(services...)
}

// breakNodes injects faults into the nodes and their routes. Each kind occurs at least once,
// even if ctx is done early. A node recovers before the next one fails, because three nodes
// tolerate only one failure.
func (c *chaosRun) breakNodes(ctx, abortCtx context.Context) {
	var breaking sync.WaitGroup
	for i, fault := range c.routes {
		breaking.Go(func() { c.breakConnections(ctx, abortCtx, fault, "route", 3*c.profile.restartInterval, uint64(10+i)) })
	}
	faultKinds := []struct {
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
			c.sleep(abortCtx, time.Second+time.Duration(c.random.Int64N(int64(c.profile.maxStall))))
			thaw()
		}},
	}
	order := c.random.Perm(len(faultKinds))
	for i := 0; ctx.Err() == nil || i < len(faultKinds); i++ {
		c.sleep(abortCtx, c.profile.restartInterval/2+time.Duration(c.random.Int64N(int64(c.profile.restartInterval))))
		if abortCtx.Err() != nil {
			break
		}
		n := c.cluster.Nodes[c.random.IntN(len(c.cluster.Nodes))]
		fault := faultKinds[order[i%len(order)]]
		c.routeTo(c.cluster.others(n))
		c.logEvent("%s: %s", n.Name, fault.name)
		fault.do(n)
		c.logEvent("%s: that is over", n.Name)
		c.count(fault.name, 1)
		select {
		case <-n.exited:
			n.start(c.t)
		default: // it was only stalled
		}
		if err := n.waitReady(); err != nil {
			c.t.Errorf("%s: %v", n.Name, err)
			break
		}
		c.logEvent("%s: ready", n.Name)
		c.routeTo(c.cluster.Nodes)
	}
	breaking.Wait()
	for _, fault := range c.routes {
		fault.heal()
	}
}

func (c *chaosRun) sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
