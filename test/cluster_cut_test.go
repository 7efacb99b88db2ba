//go:build e2e

package test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// severable is a cluster of three, and perhaps edges, whose routes can be cut one by one.
type severable struct {
	*cluster
	listen []string
	ways   map[[2]int]*network // from one node to another
}

func startSeverable(t *testing.T, edges int) *severable {
	t.Helper()
	c := &severable{cluster: &cluster{keysOf: t.TempDir()}, ways: map[[2]int]*network{}}
	if _, err := keys.Load(c.keysOf); err != nil {
		t.Fatal(err)
	}
	c.cluster.ways = map[string]string{}
	for range 3 + edges {
		at := freeAddress(t)
		c.listen = append(c.listen, at)
		c.cluster.ways[at] = "127.0.0.1:1" // the others find it by their own way alone
	}
	for from, at := range c.listen {
		c.routes = slices.Clone(c.listen[:3])
		for to := range c.routes {
			if to != from {
				way := startNetwork(t)
				c.ways[[2]int{from, to}] = way
				c.routes[to] = way.address()
			}
		}
		c.heal(from)
		if name := fmt.Sprint("n", from+1); from < 3 {
			c.join(t, name, at)
		} else {
			c.joinWith(t, name, at, edgeConfig())
		}
	}
	c.awaitReady(t)
	return c
}

// cut ends the routes between two nodes, and has no new one come about.
func (c *severable) cut(a, b int) {
	for _, way := range []*network{c.ways[[2]int{a, b}], c.ways[[2]int{b, a}]} {
		if way != nil { // nobody calls an edge
			way.setTarget()
			way.each((*link).cut)
		}
	}
}

// heal has the node reach and be reached again.
func (c *severable) heal(node int) {
	for between, way := range c.ways {
		if between[0] == node || between[1] == node {
			way.setTarget(c.listen[between[1]])
		}
	}
}

// insist gives a command until it is carried out. One whose time has run out in an election may
// have been all the same, and the next is refused with done.
func (n *clusterNode) insist(t *testing.T, done *status.Error, args ...string) {
	t.Helper()
	tries := 0
	testkit.Eventually(t, strings.Join(args, " "), func() bool {
		r := n.command(t, "", args...)
		tries++
		return r.code == 0 || tries > 1 && strings.Contains(r.err, fmt.Sprint("err_code ", done.ErrCode))
	})
}

// What is ordered to be deleted reaches a server that is cut off from the one that orders it
// neither then nor later.
func TestWhatWasDeletedWhileANodeWasCutOffIsNotServedFromItsMemory(t *testing.T) {
	t.Parallel()
	c := startSeverable(t, 0)
	leader := slices.Index(c.Nodes, c.leader(t, "STATUS"))
	away, other := (leader+1)%3, (leader+2)%3
	here, there := c.Nodes[other], c.Nodes[away]
	c.create(t, "c0")
	c.create(t, "c1")
	token := here.run(t, "token", "--user", "alice")
	tab := hearNumbers(t, []*clusterNode{there}, token)
	js := here.service(t)
	testkit.Eventually(t, "another conversation has something older", func() bool {
		_, err := js.Publish(t.Context(), "status.c0.engine", []byte(`{"text":"other"}`), jetstream.WithMsgID("other"))
		return err == nil
	})
	publish := func(n int) {
		testkit.Eventually(t, fmt.Sprint(n, " is stored"), func() bool { return here.publish(t, js, fmt.Sprint("kept ", n)) == nil })
	}
	for n := range 5 {
		publish(n)
	}
	testkit.Eventually(t, "all are heard", func() bool { return tab.missing(0, 5) == 0 })
	c.cut(away, other)
	here.insist(t, status.ErrConversationNotFound, "conversation", "delete", "c1")
	here.insist(t, status.ErrConversationExists, "conversation", "create", "c1", "--owner", "alice")
	c.heal(away)
	// A tab that comes before the node has learned of the deletion loses its subscription.
	fresh := 0
	testkit.Eventually(t, "a new tab hears a new status", func() bool {
		tab, n := hearNumbers(t, []*clusterNode{there}, token), 5+fresh
		publish(n)
		fresh++
		testkit.Eventually(t, fmt.Sprint(n, " is heard or refused"), func() bool { return tab.missing(n, n+1) == 0 || tab.isRefused() })
		return tab.missing(n, n+1) == 0
	})
	testkit.Eventually(t, "its copy has what is left", func() bool { return there.holds(t) == float64(1+fresh) })
	testkit.Eventually(t, "nothing else is served", func() bool {
		code, body := there.get(t, "/v1/conversations/c1/history?categories=engine&after=2", token)
		return code == http.StatusOK && strings.Count(body, `"text"`) == fresh
	})
}

// What was published meanwhile reaches a server that was cut off before the others are heard
// again, and tell it who has lost access.
func TestWhoLosesAccessWhileANodeIsCutOffReadsNothingThatIsNewer(t *testing.T) {
	t.Parallel()
	c := startSeverable(t, 0)
	c.create(t, "c1")
	here, there := c.Nodes[0], c.Nodes[2]
	here.run(t, "conversation", "add", "c1", "--member", "bob")
	token := here.run(t, "token", "--user", "bob")
	js := here.service(t)
	publish := func(text string) {
		testkit.Eventually(t, text+" is stored", func() bool { return here.publish(t, js, text) == nil })
	}
	reads := func() (code int, body string) {
		return there.get(t, "/v1/conversations/c1/history", token)
	}
	readsIt := func() bool { _, body := reads(); return strings.Contains(body, `"kept before"`) }
	publish("kept before")
	testkit.Eventually(t, "bob reads it", readsIt)

	c.cut(2, 0)
	c.cut(2, 1)
	testkit.Eventually(t, "it misses the others", func() bool { return strings.Count(there.run(t, "node", "list"), "unreachable") == 2 })
	testkit.Eventually(t, "bob is removed", func() bool { return here.command(t, "", "conversation", "remove", "c1", "--member", "bob").code == 0 })
	publish("kept after")
	testkit.Eventually(t, "alone it serves what it has", readsIt)
	c.heal(2)
	testkit.Eventually(t, "bob is refused", func() bool {
		code, body := reads()
		if strings.Contains(body, `"kept after"`) {
			t.Fatalf("bob has read what was published when he was removed: %s", body)
		}
		return code == http.StatusForbidden || code == http.StatusNotFound
	})
}

// Routes come back one by one, and the first brings all that was published meanwhile.
func TestAnEdgeThatReachesOneServerAgainHandsOnNothingThatIsNewer(t *testing.T) {
	t.Parallel()
	c := startSeverable(t, 1)
	c.create(t, "c1")
	here, edge := c.Nodes[0], c.Nodes[3]
	here.run(t, "conversation", "add", "c1", "--member", "bob")
	bob, alice := here.run(t, "token", "--user", "bob"), here.run(t, "token", "--user", "alice")
	js := here.service(t)
	reads := func(token, text string) bool {
		_, body := edge.get(t, "/v1/conversations/c1/history", token)
		return strings.Contains(body, text)
	}
	misses := func(servers int) func() bool {
		return func() bool { return strings.Count(edge.run(t, "node", "list"), "unreachable") == servers }
	}
	testkit.Eventually(t, "the first is stored", func() bool { return here.publish(t, js, "kept before") == nil })
	testkit.Eventually(t, "bob reads it", func() bool { return reads(bob, "kept before") })

	for server := range 3 {
		c.cut(3, server)
	}
	testkit.Eventually(t, "it misses the others", misses(3))
	testkit.Eventually(t, "bob is removed", func() bool { return here.command(t, "", "conversation", "remove", "c1", "--member", "bob").code == 0 })
	testkit.Eventually(t, "the second is stored", func() bool { return here.publish(t, js, "kept after") == nil })
	c.heal(0)
	testkit.Eventually(t, "it hears one of them", misses(2))
	if code, body := edge.get(t, "/v1/conversations/c1/history", bob); code == http.StatusOK {
		t.Fatalf("bob, who was removed, reads %s", body)
	}
	if code, body := edge.get(t, "/v1/conversations/c1/history", alice); code != http.StatusServiceUnavailable {
		t.Errorf("it cannot know whether alice may, and answers %d %s", code, body)
	}
	c.heal(3)
	testkit.Eventually(t, "alice reads it", func() bool { return reads(alice, "kept after") })
	if reads(bob, "kept") {
		t.Error("bob reads it too")
	}
}
