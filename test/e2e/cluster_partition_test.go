//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// partitionableCluster has three data nodes and optional edge nodes, with routes that can be
// cut individually.
type partitionableCluster struct {
	*cluster
	listen  []string
	proxies map[[2]int]*proxytest.Proxy // by source and destination node
}

func startPartitionableCluster(t *testing.T, edges int) *partitionableCluster {
	t.Helper()
	c := &partitionableCluster{cluster: &cluster{keysDir: t.TempDir()}, proxies: map[[2]int]*proxytest.Proxy{}}
	if _, err := keys.Load(c.keysDir); err != nil {
		t.Fatal(err)
	}
	c.cluster.advertised = map[string]string{}
	for range 3 + edges {
		address := freeAddress(t)
		c.listen = append(c.listen, address)
		c.cluster.advertised[address] = "127.0.0.1:1" // unreachable, so that peers connect only through their proxies
	}
	for from, address := range c.listen {
		c.routes = slices.Clone(c.listen[:3])
		for to := range c.routes {
			if to != from {
				proxy := proxytest.Start(t)
				c.proxies[[2]int{from, to}] = proxy
				c.routes[to] = proxy.Address()
			}
		}
		c.heal(from)
		name := fmt.Sprint("n", from+1)
		if from < 3 {
			c.join(t, name, address)
		} else {
			c.joinWith(t, name, address, edgeConfig())
		}
	}
	c.awaitReady(t)
	return c
}

// cut closes the routes between two nodes and blocks new ones.
func (c *partitionableCluster) cut(a, b int) {
	for _, proxy := range []*proxytest.Proxy{c.proxies[[2]int{a, b}], c.proxies[[2]int{b, a}]} {
		if proxy != nil { // edge nodes are never dialed
			proxy.SetTarget()
			proxy.Each((*proxytest.Conn).Cut)
		}
	}
}

// heal restores all routes to and from the node.
func (c *partitionableCluster) heal(node int) {
	for pair, proxy := range c.proxies {
		if pair[0] == node || pair[1] == node {
			proxy.SetTarget(c.listen[pair[1]])
		}
	}
}

// runWithRetry repeats a command until it succeeds. An attempt that times out during an
// election may still take effect, so a retry that fails with alreadyDone counts as success.
func (n *clusterNode) runWithRetry(t *testing.T, alreadyDone *status.Error, args ...string) {
	t.Helper()
	tries := 0
	testkit.Eventually(t, strings.Join(args, " "), func() bool {
		r := n.command(t, "", args...)
		tries++
		return r.code == 0 || tries > 1 && strings.Contains(r.err, fmt.Sprint("err_code ", alreadyDone.ErrCode))
	})
}

// A node that is partitioned from the deleting node never receives the deletion notice, not
// even after the partition heals.
func TestPartitionedNodeDropsDeletedStatusesFromCache(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 0)
	leader := slices.Index(c.Nodes, c.leader(t, "STATUS"))
	isolated, other := (leader+1)%3, (leader+2)%3
	nearNode, farNode := c.Nodes[other], c.Nodes[isolated]
	c.create(t, "c0")
	c.create(t, "c1")
	token := nearNode.run(t, "token", "--user", "alice")
	tab := startNumberReceiver(t, []*clusterNode{farNode}, token)
	js := nearNode.service(t)
	testkit.Eventually(t, "another conversation has an older status", func() bool {
		_, err := js.Publish(t.Context(), "status.c0.engine", []byte(`{"text":"other"}`), jetstream.WithMsgID("other"))
		return err == nil
	})
	publish := func(n int) {
		testkit.Eventually(t, fmt.Sprint(n, " is stored"), func() bool { return nearNode.publish(t, js, fmt.Sprint("kept ", n)) == nil })
	}
	for n := range 5 {
		publish(n)
	}
	testkit.Eventually(t, "all statuses are received", func() bool { return tab.missing(0, 5) == 0 })
	c.cut(isolated, other)
	nearNode.runWithRetry(t, status.ErrConversationNotFound, "conversation", "delete", "c1")
	nearNode.runWithRetry(t, status.ErrConversationExists, "conversation", "create", "c1", "--owner", "alice")
	c.heal(isolated)
	// A client that subscribes before the node has learned of the deletion loses its
	// subscription.
	fresh := 0
	testkit.Eventually(t, "a new client receives a new status", func() bool {
		tab, err := tryNumberReceiver(t, token, farNode.WS)
		if err != nil { // the node may still be reloading its access data
			return false
		}
		n := 5 + fresh
		publish(n)
		fresh++
		testkit.Eventually(t, fmt.Sprint(n, " is delivered or refused"), func() bool { return tab.missing(n, n+1) == 0 || tab.isRefused() })
		return tab.missing(n, n+1) == 0
	})
	testkit.Eventually(t, "the node's replica has only the remaining statuses", func() bool { return farNode.localMessageCount(t) == float64(1+fresh) })
	testkit.Eventually(t, "nothing else is served", func() bool {
		code, body := farNode.get(t, "/v1/conversations/c1/history?categories=engine&after=2", token)
		return code == http.StatusOK && strings.Count(body, `"text"`) == fresh
	})
}

// After a partition, new statuses reach the node before the access changes do.
func TestPartitionedNodeHidesNewStatusesFromRemovedMember(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 0)
	c.create(t, "c1")
	nearNode, farNode := c.Nodes[0], c.Nodes[2]
	nearNode.run(t, "conversation", "add", "c1", "--member", "bob")
	token := nearNode.run(t, "token", "--user", "bob")
	js := nearNode.service(t)
	publish := func(text string) {
		testkit.Eventually(t, text+" is stored", func() bool { return nearNode.publish(t, js, text) == nil })
	}
	getHistoryAsBob := func() (code int, body string) {
		return farNode.get(t, "/v1/conversations/c1/history", token)
	}
	canReadOld := func() bool { _, body := getHistoryAsBob(); return strings.Contains(body, `"kept before"`) }
	publish("kept before")
	testkit.Eventually(t, "bob reads it", canReadOld)

	c.cut(2, 0)
	c.cut(2, 1)
	testkit.Eventually(t, "the node reports the others as unreachable", func() bool { return strings.Count(farNode.run(t, "node", "list"), "unreachable") == 2 })
	testkit.Eventually(t, "bob is removed", func() bool {
		return nearNode.command(t, "", "conversation", "remove", "c1", "--member", "bob").code == 0
	})
	publish("kept after")
	if code, body := getHistoryAsBob(); code != http.StatusServiceUnavailable {
		t.Errorf("the isolated node replies %d %s", code, body)
	}
	c.heal(2)
	testkit.Eventually(t, "bob is refused", func() bool {
		code, body := getHistoryAsBob()
		if strings.Contains(body, `"kept after"`) {
			t.Fatalf("bob read a status published after his removal: %s", body)
		}
		return code == http.StatusForbidden || code == http.StatusNotFound
	})
}

// Routes are restored one at a time, and the first one carries all statuses published during
// the partition.
func TestPartlyReconnectedEdgeWithholdsNewStatuses(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 1)
	c.create(t, "c1")
	nearNode, edge := c.Nodes[0], c.Nodes[3]
	nearNode.run(t, "conversation", "add", "c1", "--member", "bob")
	bob, alice := nearNode.run(t, "token", "--user", "bob"), nearNode.run(t, "token", "--user", "alice")
	js := nearNode.service(t)
	canRead := func(token, text string) bool {
		_, body := edge.get(t, "/v1/conversations/c1/history", token)
		return strings.Contains(body, text)
	}
	hasUnreachable := func(servers int) func() bool {
		return func() bool { return strings.Count(edge.run(t, "node", "list"), "unreachable") == servers }
	}
	testkit.Eventually(t, "the first is stored", func() bool { return nearNode.publish(t, js, "kept before") == nil })
	testkit.Eventually(t, "bob reads it", func() bool { return canRead(bob, "kept before") })

	for server := range 3 {
		c.cut(3, server)
	}
	testkit.Eventually(t, "the edge reports all data nodes as unreachable", hasUnreachable(3))
	testkit.Eventually(t, "bob is removed", func() bool {
		return nearNode.command(t, "", "conversation", "remove", "c1", "--member", "bob").code == 0
	})
	testkit.Eventually(t, "the second is stored", func() bool { return nearNode.publish(t, js, "kept after") == nil })
	c.heal(0)
	testkit.Eventually(t, "the edge reaches one data node", hasUnreachable(2))
	if code, body := edge.get(t, "/v1/conversations/c1/history", bob); code == http.StatusOK {
		t.Fatalf("bob, who was removed, reads %s", body)
	}
	if code, body := edge.get(t, "/v1/conversations/c1/history", alice); code != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, want 503 while alice's access is unknown", code, body)
	}
	c.heal(3)
	testkit.Eventually(t, "alice reads it", func() bool { return canRead(alice, "kept after") })
	if canRead(bob, "kept") {
		t.Error("bob reads it too")
	}
}
