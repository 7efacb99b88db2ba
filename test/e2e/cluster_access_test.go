//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// logIn connects a raw client for the user to this node.
func (n *clusterNode) logIn(t *testing.T, user string) *rawClient {
	t.Helper()
	token := n.run(t, "token", "--user", user) // before connecting, because the server allows only a few seconds for CONNECT
	b := openRawClient(t, n.statuswire)
	b.logIn(t, token, nil)
	return b
}

// sendUntilDecided repeats the operation while the node replies "try again" because the leader
// is busy.
func (b *rawClient) sendUntilDecided(t *testing.T, operation string) (reason string) {
	t.Helper()
	testkit.Eventually(t, operation+" is decided", func() bool {
		reason = b.sendOp(t, operation)
		return !strings.Contains(reason, "try again")
	})
	return reason
}

// testNewConversationIsVisibleOnAllNodes creates conversations on one node and subscribes on
// another as soon as each create is acknowledged.
func testNewConversationIsVisibleOnAllNodes(t *testing.T, c *cluster) {
	const conversations = 200
	var tabs []*rawClient
	var operators []*nats.Conn
	for _, n := range c.Nodes {
		tabs = append(tabs, n.logIn(t, "alice"))
		operators = append(operators, connectAs(t, n.statuswire, "operator"))
	}
	refused := 0
	for i := range conversations {
		id, nearNode, farNode := fmt.Sprint("new-", i), i%len(tabs), (i+1)%len(tabs)
		m, err := operators[nearNode].Request("admin.conversation.create", fmt.Appendf(nil, `{"id":%q,"owner":"alice"}`, id), testkit.WaitLimit)
		if err != nil || m.Header.Get("Nats-Service-Error") != "" {
			t.Fatalf("creating %s failed: %v, %v", id, err, m)
		}
		if reason := tabs[farNode].sendUntilDecided(t, "SUB status."+id+".engine 1"); reason != "" {
			refused++
			t.Errorf("%s, created on %s, is rejected on %s: %s", id, c.Nodes[nearNode].Name, c.Nodes[farNode].Name, reason)
		}
		tabs[farNode].sendOp(t, "UNSUB 1")
	}
	t.Logf("%d of %d were refused", refused, conversations)
}

// testAccessEndsOnAllNodes removes a member on one node and then blocks the user.
func testAccessEndsOnAllNodes(t *testing.T, c *cluster) {
	c.Nodes[0].run(t, "conversation", "create", "c2", "--owner", "alice", "--member", "bob")
	var tabs []*rawClient
	for _, n := range c.Nodes {
		b := n.logIn(t, "bob")
		if reason := b.sendUntilDecided(t, "SUB status.c2.engine 1"); reason != "" {
			t.Fatalf("%s refuses a member: %s", n.Name, reason)
		}
		tabs = append(tabs, b)
	}
	c.Nodes[1].run(t, "conversation", "remove", "c2", "--member", "bob")
	start := time.Now()
	for i, b := range tabs {
		if line := b.line(t); !strings.HasPrefix(line, "-ERR 'Permissions Violation for Subscription") {
			t.Errorf("%s sent the removed member %q", c.Nodes[i].Name, line)
		}
	}
	t.Logf("removed everywhere %v after the command", time.Since(start))
	c.Nodes[2].run(t, "user", "block", "bob")
	start = time.Now()
	for i, b := range tabs {
		if code, output := b.readUntilClose(t); code != 1008 {
			t.Errorf("%s closed the blocked user's connection with %d %q", c.Nodes[i].Name, code, output)
		}
	}
	t.Logf("blocked everywhere %v after the command", time.Since(start))
}

// testStalledNodeReloadsAccess removes a member while a node is stalled for long enough that it
// must reload its access data.
func testStalledNodeReloadsAccess(t *testing.T, c *cluster) {
	c.Nodes[0].run(t, "conversation", "create", "c3", "--owner", "alice", "--member", "carol")
	leader := c.leader(t, "KV_directory") // keeps running, so the removal needs no election
	stalled := c.others(leader)[0]
	carol, alice := stalled.logIn(t, "carol"), stalled.logIn(t, "alice")
	silent := func() (names []string) {
		for _, text := range leader.nodes(t) {
			if name, ok := strings.CutSuffix(text, " silent"); ok {
				names = append(names, name)
			}
		}
		return names
	}

	thaw := stalled.freeze(t)
	wake := time.Now().Add(3500 * time.Millisecond)
	testkit.Eventually(t, "only the stalled node is unreachable", func() bool {
		start := time.Now()
		names := silent()
		t.Logf("silent are %v, after %v", names, time.Since(start))
		return slices.Equal(names, []string{stalled.Name})
	})
	testkit.Eventually(t, "carol is removed", func() bool {
		return leader.command(t, "", "conversation", "remove", "c3", "--member", "carol").code == 0
	})
	time.Sleep(time.Until(wake))
	thaw()
	if reason := carol.sendOp(t, "SUB status.c3.engine 1"); reason == "" {
		t.Error("a member removed during the stall can still subscribe")
	}
	testkit.Eventually(t, "the owner can subscribe again", func() bool { return alice.sendOp(t, "SUB status.c3.engine 1") == "" })
	testkit.Eventually(t, "the node is reachable again", func() bool { return len(silent()) == 0 })

	// The node reloads once more when it has a lease again. Logins and delivery pause until then.
	const text = "after the stall"
	testkit.Eventually(t, "a status is stored", func() bool {
		return leader.command(t, "", "publish", "c3", "engine", text).code == 0
	})
	testkit.Eventually(t, "the owner receives it", func() bool { return strings.Contains(alice.line(t), text) })
}
