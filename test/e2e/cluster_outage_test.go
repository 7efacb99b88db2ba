//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/cluster/freshness"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestEdgeThatIsCutFromOneLeaderServesNoBlockedUser(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 1)
	c.create(t, "c1")
	const edgeIndex = 3
	edge := c.Nodes[edgeIndex]
	leader := c.leader(t, "KV_revocations")
	leader.run(t, "conversation", "add", "c1", "--member", "bob")
	token := leader.run(t, "token", "--user", "bob")
	bob := startNumberReceiver(t, []*clusterNode{edge}, token)
	alice := startNumberReceiver(t, []*clusterNode{edge, leader}, leader.run(t, "token", "--user", "alice"))
	js := leader.service(t)
	publish := func(n int) {
		testkit.Eventually(t, fmt.Sprint(n, " is stored"), func() bool { return leader.publish(t, js, fmt.Sprint("kept ", n)) == nil })
	}
	publish(0)
	testkit.Eventually(t, "both receive", func() bool { return bob.missing(0, 1)+alice.missing(0, 1) == 0 })

	c.cut(edgeIndex, slices.Index(c.Nodes, leader))
	testkit.Eventually(t, "bob is blocked", func() bool { return leader.command(t, "", "user", "block", "bob").code == 0 })
	publish(1)
	if code, body := edge.get(t, "/v1/conversations/c1/history", token); code == http.StatusOK {
		t.Errorf("bob logs in, and reads %s", body)
	}
	testkit.Eventually(t, "the edge is not ready", func() bool {
		code, _ := edge.get(t, "/readyz", "")
		return code == http.StatusServiceUnavailable
	})
	// A wait for the edge's lease in each removal would exceed the limit of Eventually.
	blocked := 0
	testkit.Eventually(t, "many more users are blocked", func() bool {
		leader.run(t, "user", "block", fmt.Sprint("user", blocked))
		blocked++
		return blocked > int(testkit.WaitLimit/freshness.Duration)+1
	})
	testkit.Eventually(t, "alice has the status", func() bool { return alice.missing(0, 2) == 0 })
	if bob.missing(1, 2) == 0 {
		t.Error("bob has it too")
	}
}

func TestClientResumesAcrossACutLink(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 1)
	c.create(t, "c1")
	const edgeIndex = 3
	edge := c.Nodes[edgeIndex]
	leader := c.leader(t, "STATUS")
	follower := c.others(leader)[0]
	token := leader.run(t, "token", "--user", "alice")
	js := leader.service(t)
	c.cut(edgeIndex, slices.Index(c.Nodes, follower))

	subscribe := func(n *clusterNode, name string) (*nats.Conn, *nats.Subscription) {
		var nc *nats.Conn
		testkit.Eventually(t, "alice logs in at "+n.Name, func() bool {
			var err error
			nc, err = nats.Connect(n.WS, nats.Token(token), nats.Name(name), nats.NoReconnect())
			return err == nil
		})
		t.Cleanup(nc.Close)
		sub, err := nc.SubscribeSync("status.c1.engine")
		testkit.Must(t, err)
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
		return nc, sub
	}
	for _, move := range [][2]*clusterNode{{edge, follower}, {follower, edge}} {
		from, to := move[0], move[1]
		checkpoints := func() float64 {
			return parseMetrics(t, metricsText(t, to.statuswire))[`statuswire_marks{state="ended"}`]
		}
		before := checkpoints()
		name := nuid.Next()
		nc, _ := subscribe(from, name)
		testkit.Eventually(t, to.Name+" has the checkpoint", func() bool { return checkpoints() > before })
		nc.Close()
		text := "on the way to " + to.Name
		testkit.Eventually(t, "the status is stored", func() bool { return leader.publish(t, js, text) == nil })
		_, sub := subscribe(to, name)
		m, err := sub.NextMsg(testkit.WaitLimit)
		if err != nil || !strings.Contains(string(m.Data), text) {
			t.Fatalf("at %s, alice got %v, %v", to.Name, m, err)
		}
	}
}

// The checkpoint would stay on that node, so the page would miss statuses if it moved.
func TestPartitionedNodeSendsNamedPageAwayWithoutConfirming(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.create(t, "c1")
	node := c.Nodes[0]
	token := node.run(t, "token", "--user", "alice")
	startNumberReceiverAt(t, token, node.WS+"/?history=0") // the next subscription need not read the stream
	nc, err := nats.Connect(node.WS, nats.Token(token), nats.Name(nuid.Next()), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer nc.Close()
	_, err = nc.Request("edge.c1.join", nil, testkit.WaitLimit)
	testkit.Must(t, err)

	for _, n := range c.others(node) { // to the node, this is a partition
		defer n.freeze(t)()
	}
	_, err = nc.SubscribeSync("status.c1.engine")
	testkit.Must(t, err)
	if err := nc.FlushTimeout(2 * testkit.WaitLimit); !errors.Is(err, nats.ErrConnectionClosed) {
		t.Fatalf("the flush has ended with %v", err)
	}
}

type pollResult struct {
	code        int
	hasTimedOut bool
}

// startLongPoll starts a run in c1, and waits for a change for as long as the server allows.
func startLongPoll(t *testing.T, n *clusterNode) <-chan pollResult {
	const wait = time.Minute
	service := connectAs(t, n.statuswire, "service")
	var run status.Run
	testkit.Eventually(t, "the run starts", func() bool {
		reply, err := service.Request("status.c1._run", []byte(`{"op":"start","run":"r1","title":"waits"}`), testkit.WaitLimit)
		return err == nil && status.ErrorOf(reply.Data) == nil && json.Unmarshal(reply.Data, &run) == nil
	})
	service.Close()
	key := n.run(t, "key", "create", "worker", "--role", "service", "--bearer")
	result := make(chan pollResult, 1)
	go func() {
		start := time.Now()
		code, _ := n.get(t, fmt.Sprintf("/v1/conversations/c1/runs/r1?wait=%v&rev=%d", wait, run.Rev), key)
		result <- pollResult{code, time.Since(start) >= wait}
	}()
	return result
}

// The remaining node cannot tell frozen nodes from a partition, so it closes some connections.
func TestClientsSurviveSilentLossOfQuorum(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.create(t, "c1")
	survivor := c.others(c.leader(t, "STATUS"))[0]
	token := survivor.run(t, "token", "--user", "alice")
	newMember := survivor.run(t, "token", "--user", "bob")
	blocked := survivor.run(t, "token", "--user", "carol")
	survivor.run(t, "user", "block", "carol")
	if code, body := survivor.get(t, "/v1/conversations/c1/history", blocked); code != http.StatusUnauthorized {
		t.Errorf("a blocked user got %d %s", code, body)
	}
	page := startNumberReceiverAt(t, token, survivor.WS+"/?history=10")
	mayGiveUp, err := nats.Connect(survivor.WS, nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer mayGiveUp.Close()
	service := connectAs(t, survivor.statuswire, "service")
	publish := func(text string) {
		testkit.Must(t, service.Publish("status.c1.engine", fmt.Appendf(nil, `{"text":%q}`, text)))
		testkit.Must(t, service.FlushTimeout(testkit.WaitLimit))
	}
	publish("kept 0")
	testkit.Eventually(t, "the page receives", func() bool { return page.missing(0, 1) == 0 })

	polled := startLongPoll(t, survivor)

	earlierLog := len(survivor.Log()) // a status can also wait just after the start
	var thaws []func()
	for _, n := range c.others(survivor) {
		thaws = append(thaws, n.freeze(t))
	}
	count := 1
	testkit.Eventually(t, "statuses wait", func() bool {
		publish(fmt.Sprint("kept ", count))
		count++
		return strings.Contains(survivor.Log()[earlierLog:], "wait until they can be stored")
	})
	testkit.Eventually(t, "the node closes connections", func() bool {
		publish(fmt.Sprint("kept ", count))
		count++
		return strings.Contains(survivor.Log(), "so that their clients try another node")
	})
	if code, body := survivor.get(t, "/v1/conversations/c1/history", token); code != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, although the other nodes may have deleted the conversation", code, body)
	}
	if code, body := survivor.get(t, "/v1/conversations/c1/history", newMember); code != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, although the other nodes may have added the member", code, body)
	}
	if code, body := survivor.get(t, "/v1/conversations/c1/history", blocked); code != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, although the other nodes may have unblocked the user", code, body)
	}
	if poll := <-polled; poll.code != http.StatusServiceUnavailable || poll.hasTimedOut {
		t.Errorf("a worker's long poll is not sent elsewhere: %+v", poll)
	}
	res, err := http.Get(survivor.HTTP + "/healthz")
	testkit.Must(t, err)
	res.Body.Close()
	if !res.Close {
		t.Error("an HTTP connection is kept alive")
	}
	for _, thaw := range thaws {
		thaw()
	}
	testkit.Eventually(t, "the page has every status that waited", func() bool { return page.missing(0, count) == 0 })
	if mayGiveUp.IsClosed() {
		t.Error("a client that cannot resume was disconnected")
	}
	if parseMetrics(t, metricsText(t, survivor.statuswire))["statuswire_publishes_repeated_total"] == 0 {
		t.Error("no repeat is counted")
	}
}

// What a frozen node reads from its sockets may be older than a deletion that it has missed.
func TestFrozenNodeGivesNoDeletedTextToNextOwner(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	frozen := c.leader(t, "STATUS")
	other := c.others(frozen)[0]
	other.run(t, "conversation", "create", "reused", "--owner", "alice")
	key := other.run(t, "key", "create", "web", "--role", "service", "--bearer")
	frozen.awaitConversation(t, "reused")
	service := connectAs(t, frozen.statuswire, "service")
	replies, err := service.SubscribeSync(nats.NewInbox())
	testkit.Must(t, err)
	testkit.Must(t, service.FlushTimeout(testkit.WaitLimit))

	thaw := frozen.freeze(t)
	testkit.Must(t, service.Publish("status.reused.engine", []byte(`{"text":"for alice, plain"}`)))
	testkit.Must(t, service.PublishRequest("status.reused.engine", replies.Subject, []byte(`{"text":"for alice, request"}`)))
	testkit.Must(t, service.PublishRequest("status.reused._run", replies.Subject, []byte(`{"op":"start","run":"r1","title":"for alice, run"}`)))
	// send can leave out the end of the body, so that the request waits until the node has recovered.
	send := func(route, body, end string) net.Conn {
		conn, err := net.Dial("tcp", strings.TrimPrefix(frozen.HTTP, "http://"))
		testkit.Must(t, err)
		t.Cleanup(func() { conn.Close() })
		_, err = fmt.Fprintf(conn, "%s HTTP/1.0\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s", route, key, len(body+end), body)
		testkit.Must(t, err)
		return conn
	}
	const end = "\n"
	whole := send("POST /v1/conversations/reused/statuses", `{"category":"engine","text":"for alice, HTTP"}`, "")
	unfinished := []net.Conn{
		send("POST /v1/conversations/reused/statuses", `{"category":"engine","text":"for alice, slow HTTP"}`, end),
		send("POST /v1/statuses", `[{"conversation":"reused","status":{"category":"engine","text":"for alice, HTTP batch"}}]`, end),
		send("PUT /v1/conversations/reused/runs/r2", `{"title":"for alice, HTTP run"}`, end),
	}
	other.runWithRetry(t, status.ErrConversationNotFound, "conversation", "delete", "reused")
	other.runWithRetry(t, status.ErrConversationExists, "conversation", "create", "reused", "--owner", "carol")
	thaw()

	for range 2 {
		_, err := replies.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
	}
	_, _ = io.Copy(io.Discard, whole) // ends with the reply
	token := signedToken(t, other.statuswire, jwt.MapClaims{"sub": "carol"})
	checkHistoryUpTo := func(text string) {
		history := ""
		testkit.Eventually(t, "carol has a status from that node", func() bool {
			testkit.Must(t, service.Publish("status.reused.engine", fmt.Appendf(nil, `{"text":%q}`, text)))
			_, history = other.get(t, "/v1/conversations/reused/history", token)
			return strings.Contains(history, text)
		})
		if strings.Contains(history, "for alice") {
			t.Fatalf("carol reads %s", history)
		}
	}
	checkHistoryUpTo("after the recovery")
	for _, conn := range unfinished {
		_, _ = io.WriteString(conn, end) // fails if the request was rejected without its body
		_, _ = io.Copy(io.Discard, conn)
	}
	checkHistoryUpTo("after the slow requests")
}
