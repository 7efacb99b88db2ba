//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// TestNodesHandleTheirOwnPublishesAndRequests checks that publishes and requests stay on the
// node that receives them. That keeps a service's statuses in order, and a stalled node does
// not delay the others.
func TestNodesHandleTheirOwnPublishesAndRequests(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.Nodes[0].run(t, "conversation", "create", "c1", "--owner", "alice")
	for _, n := range c.Nodes {
		n.awaitConversation(t, "c1")
	}
	t.Run("statuses stay in order", func(t *testing.T) { testPublishOrder(t, c) })
	t.Run("requests are handled locally", func(t *testing.T) { testRequestsStayLocal(t, c) })
	t.Run("frozen node does not delay other nodes", func(t *testing.T) { publishWithFrozenNode(t, c) })
}

// testPublishOrder publishes 2,000 statuses per second through a node that does not lead the
// stream.
func testPublishOrder(t *testing.T, c *cluster) {
	const all, batchSize = 10_000, 20 // one batch every 10 ms
	leader := c.leader(t, "STATUS")
	follower := c.others(leader)[0]
	sub := leader.subscribe(t, "alice", "status.c1.engine")
	js, err := jetstream.New(connectAs(t, follower.statuswire, "service"), jetstream.WithPublishAsyncTimeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	var acks []jetstream.PubAckFuture
	tick := time.NewTicker(batchSize * time.Second / 2000)
	defer tick.Stop()
	for n := range all {
		if n%batchSize == 0 {
			<-tick.C
		}
		ack, err := js.PublishAsync("status.c1.engine", fmt.Appendf(nil, `{"text":"%d"}`, n), jetstream.WithStallWait(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		acks = append(acks, ack)
	}
	<-js.PublishAsyncComplete() // each publish has its own timeout
	acked := 0
	for n, next := 0, 0; n < all; n++ {
		select {
		case <-acks[n].Ok():
			acked++
		case err := <-acks[n].Err():
			t.Logf("%d is not acknowledged: %v", n, err) // during an election, it may or may not be stored
			continue
		}
		for ; next <= n; next++ {
			m, err := sub.NextMsg(testkit.WaitLimit)
			if err != nil {
				t.Fatalf("status %d: %v", n, err)
			}
			var got status.Message
			if err := json.Unmarshal(m.Data, &got); err != nil {
				t.Fatal(err)
			}
			var number int
			if _, err := fmt.Sscan(got.Text, &number); err != nil || number < next || number > n {
				t.Fatalf("after %d came %q, and %d was acknowledged", next-1, got.Text, n)
			}
			next = number
		}
	}
	if acked == 0 {
		t.Error("no status was acknowledged, so their order was not checked")
	}
}

// testRequestsStayLocal sends joins through each node, and checks how many each edge service
// handled.
func testRequestsStayLocal(t *testing.T, c *cluster) {
	const each = 50
	for _, n := range c.Nodes {
		nc, err := nats.Connect(n.WS, nats.Token(n.run(t, "token", "--user", "alice")), nats.Timeout(testkit.WaitLimit))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		for range each {
			m, err := nc.Request("edge.c1.join", nil, testkit.WaitLimit)
			if err != nil || m.Header.Get(micro.ErrorHeader) != "" {
				t.Fatalf("%s: %v, %v", n.Name, m, err)
			}
		}
	}
	var counts map[string]int
	testkit.Eventually(t, "all joins are counted", func() bool { // a count may follow its reply
		counts = joinCounts(t, c)
		return counts["n1"]+counts["n2"]+counts["n3"] >= 3*each
	})
	for node, answered := range counts {
		if answered != each {
			t.Errorf("the edge of %s has answered %d joins, want the %d of its browser", node, answered, each)
		}
	}
}

// joinCounts returns the number of client joins that each node has handled.
func joinCounts(t *testing.T, c *cluster) map[string]int {
	t.Helper()
	operator := connectAs(t, c.Nodes[0].statuswire, "operator")
	inbox := operator.NewInbox()
	replies, err := operator.SubscribeSync(inbox)
	if err != nil {
		t.Fatal(err)
	}
	if err := operator.PublishRequest("$SRV.STATS.edge", inbox, nil); err != nil {
		t.Fatal(err)
	}
	all := map[string]int{}
	for range c.Nodes {
		m, err := replies.NextMsg(testkit.WaitLimit)
		if err != nil {
			t.Fatalf("a node did not report its edge statistics: %v", err)
		}
		var stats micro.Stats
		if err := json.Unmarshal(m.Data, &stats); err != nil {
			t.Fatal(err)
		}
		for _, e := range stats.Endpoints {
			if e.Name != "join-as" {
				continue
			}
			var counts struct{ Answered int }
			if err := json.Unmarshal(e.Data, &counts); err != nil {
				t.Fatal(err)
			}
			all[stats.Metadata["node"]] = counts.Answered
		}
	}
	if len(all) != len(c.Nodes) {
		t.Fatalf("only these nodes replied: %v", all)
	}
	return all
}
