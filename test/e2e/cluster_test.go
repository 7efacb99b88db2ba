//go:build e2e

package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// create creates a conversation owned by alice, and waits until every node grants her access.
func (c *cluster) create(t testing.TB, id string) {
	t.Helper()
	c.Nodes[0].run(t, "conversation", "create", id, "--owner", "alice")
	c.awaitAccess(t, id)
}

// awaitAccess waits until every node grants alice access to the conversation.
func (c *cluster) awaitAccess(t testing.TB, id string) {
	t.Helper()
	token := c.Nodes[0].run(t, "token", "--user", "alice")
	for _, n := range c.Nodes {
		testkit.Eventually(t, n.Name+" knows "+id, func() bool {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.HTTP+"/v1/conversations/"+id+"/history", nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Authorization", "Bearer "+token)
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				return false
			}
			resp.Body.Close()
			return resp.StatusCode == http.StatusOK
		})
	}
}

// wantNext checks that the subscription's next messages are exactly the texts, in order.
func wantNext(t testing.TB, label string, sub *nats.Subscription, texts ...string) {
	t.Helper()
	for _, text := range texts {
		m, err := sub.NextMsg(testkit.WaitLimit)
		if err != nil || !strings.Contains(string(m.Data), `"`+text+`"`) {
			t.Fatalf("%s: got %v, %v; want %q", label, m, err, text)
		}
	}
}

// TestStatusesReachClientsOnAllNodes also stalls one node, and then kills and restarts it.
func TestStatusesReachClientsOnAllNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.create(t, "c1")
	var tabs []*nats.Subscription
	for _, n := range c.Nodes {
		tabs = append(tabs, n.subscribe(t, "alice", "status.c1.*"))
	}
	var published []string
	publish := func(node *clusterNode, texts ...string) {
		t.Helper()
		js, err := jetstream.New(connectAs(t, node.statuswire, "service"))
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range texts {
			testkit.Eventually(t, text+" is stored", func() bool { return node.publish(t, js, text) == nil })
		}
		published = append(published, texts...)
	}
	for _, n := range c.Nodes {
		publish(n, "one by "+n.Name, "two by "+n.Name)
	}
	for i, n := range c.Nodes {
		wantNext(t, n.Name, tabs[i], published...)
	}

	published = nil
	leader := c.leader(t, "STATUS")
	stalled := c.others(leader)[0]
	thaw := stalled.freeze(t)
	publish(leader, "three", "four")
	for i, n := range c.Nodes {
		if n != stalled {
			wantNext(t, n.Name, tabs[i], published...)
		}
	}
	thaw()
	for i, n := range c.Nodes {
		if n == stalled {
			wantNext(t, n.Name+", which stood still,", tabs[i], published...)
		}
	}

	stalled.Kill()
	stalled.restart(t)
	tab := stalled.subscribe(t, "alice", "status.c1.*")
	publish(leader, "five")
	wantNext(t, stalled.Name+", which was killed,", tab, "five")
}

// lastSequence returns the number of statuses ever stored in the stream.
func (n *clusterNode) lastSequence(t testing.TB) int {
	t.Helper()
	js, err := jetstream.New(connectAs(t, n.statuswire, "operator"))
	if err != nil {
		t.Fatal(err)
	}
	var s jetstream.Stream
	testkit.Eventually(t, "the stream has a leader", func() bool {
		s, err = js.Stream(t.Context(), "STATUS")
		return err == nil && s.CachedInfo().Cluster.Leader != ""
	})
	return int(s.CachedInfo().State.LastSeq)
}
