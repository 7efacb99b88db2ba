//go:build e2e

package test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// tab is a browser of the user on the node.
func (n *clusterNode) tab(t *testing.T, user string) *browser {
	t.Helper()
	token := n.run(t, "token", "--user", user) // first: the server allows only a few seconds for CONNECT
	b := openBrowser(t, n.statuswire)
	b.logIn(t, token, nil)
	return b
}

// askUntilDecided is ask, repeated while the node cannot reach a busy leader.
func (b *browser) askUntilDecided(t *testing.T, operation string) (why string) {
	t.Helper()
	testkit.Eventually(t, operation+" is decided", func() bool {
		why = b.ask(t, operation)
		return !strings.Contains(why, "try again")
	})
	return why
}

// testNewConversationsAreKnownEverywhere has a conversation made on one node, and
// subscribed to on another one as soon as that is said to be done.
func testNewConversationsAreKnownEverywhere(t *testing.T, c *cluster) {
	const conversations = 200
	var tabs []*browser
	var operators []*nats.Conn
	for _, n := range c.Nodes {
		tabs = append(tabs, n.tab(t, "alice"))
		operators = append(operators, connectAs(t, n.statuswire, "operator"))
	}
	refused := 0
	for i := range conversations {
		id, here, there := fmt.Sprint("new-", i), i%len(tabs), (i+1)%len(tabs)
		m, err := operators[here].Request("admin.conversation.create", fmt.Appendf(nil, `{"id":%q,"owner":"alice"}`, id), testkit.WaitLimit)
		if err != nil || m.Header.Get("Nats-Service-Error") != "" {
			t.Fatalf("%s is not made: %v, %v", id, err, m)
		}
		if why := tabs[there].askUntilDecided(t, "SUB status."+id+".engine 1"); why != "" {
			refused++
			t.Errorf("%s, made on %s, is refused on %s: %s", id, c.Nodes[here].Name, c.Nodes[there].Name, why)
		}
		tabs[there].ask(t, "UNSUB 1")
	}
	t.Logf("%d of %d were refused", refused, conversations)
}

// testAccessEndsEverywhere has a member removed on one node, and then the user blocked.
func testAccessEndsEverywhere(t *testing.T, c *cluster) {
	c.Nodes[0].run(t, "conversation", "create", "c2", "--owner", "alice", "--member", "bob")
	var tabs []*browser
	for _, n := range c.Nodes {
		b := n.tab(t, "bob")
		if why := b.askUntilDecided(t, "SUB status.c2.engine 1"); why != "" {
			t.Fatalf("%s refuses a member: %s", n.Name, why)
		}
		tabs = append(tabs, b)
	}
	c.Nodes[1].run(t, "conversation", "remove", "c2", "--member", "bob")
	began := time.Now()
	for i, b := range tabs {
		if line := b.line(t); !strings.HasPrefix(line, "-ERR 'Permissions Violation for Subscription") {
			t.Errorf("%s tells who is removed %q", c.Nodes[i].Name, line)
		}
	}
	t.Logf("removed everywhere %v after the command", time.Since(began))
	c.Nodes[2].run(t, "user", "block", "bob")
	began = time.Now()
	for i, b := range tabs {
		if code, said := b.ended(t); code != 1008 {
			t.Errorf("%s closes with %d %q who is blocked", c.Nodes[i].Name, code, said)
		}
	}
	t.Logf("blocked everywhere %v after the command", time.Since(began))
}

// testStandstill has a node stand still, and a member removed meanwhile: for so long that the
// node must find out what it has missed.
func testStandstill(t *testing.T, c *cluster) {
	c.Nodes[0].run(t, "conversation", "create", "c3", "--owner", "alice", "--member", "carol")
	leader := c.leader(t, "KV_directory") // goes on: nobody has to be elected to remove a member
	still := c.others(leader)[0]
	carol, alice := still.tab(t, "carol"), still.tab(t, "alice")
	silent := func() (names []string) {
		for _, text := range leader.nodes(t) {
			if name, is := strings.CutSuffix(text, " silent"); is {
				names = append(names, name)
			}
		}
		return names
	}

	thaw := still.freeze(t)
	wake := time.Now().Add(3500 * time.Millisecond)
	testkit.Eventually(t, "it is named, and nobody else", func() bool {
		began := time.Now()
		names := silent()
		t.Logf("silent are %v, after %v", names, time.Since(began))
		return slices.Equal(names, []string{still.Name})
	})
	testkit.Eventually(t, "carol is removed", func() bool {
		return leader.command(t, "", "conversation", "remove", "c3", "--member", "carol").code == 0
	})
	time.Sleep(time.Until(wake))
	thaw()
	if why := carol.ask(t, "SUB status.c3.engine 1"); why == "" {
		t.Error("who was removed meanwhile is let in")
	}
	testkit.Eventually(t, "it lets in who may see", func() bool { return alice.ask(t, "SUB status.c3.engine 1") == "" })
	testkit.Eventually(t, "it is named no more", func() bool { return len(silent()) == 0 })
}
