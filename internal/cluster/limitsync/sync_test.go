package limitsync_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/cluster/limitsync"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node keeps the same counts as a gateway.
type node struct {
	*limitsync.Syncer
	users    *limit.Counters[status.UserID]
	failures *limit.Windows[netip.Prefix]
	changes  atomic.Int64 // subscription changes reported by other nodes
}

// longTimeout is a node timeout that never expires during a test.
const longTimeout = time.Hour

// join starts a node on the shared server. The node stops when the test ends or the returned
// function is called.
func join(t *testing.T, e *engine.Engine, name string, nodeTimeout time.Duration) (*node, func()) {
	t.Helper()
	p, err := peers.New(enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho()), peers.Node{Name: name}, peers.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	n := &node{
		users:    limit.NewCounters[status.UserID](limit.ConnectionsPerUser, limit.Rule{Value: 20}),
		failures: limit.NewWindows[netip.Prefix](limit.FailedLogins, limit.Rule{Value: 20}, limit.FailedLoginsPeriod),
	}
	n.Syncer = limitsync.New(p, limitsync.Limits{
		Connections: n.users, Failures: n.failures,
		AddChanges: func(_ status.UserID, made int) { n.changes.Add(int64(made)) },
	})
	n.SetNodeTimeout(nodeTimeout)
	n.Start()
	leave := func() {
		n.Stop()
		if err := p.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(leave)
	return n, leave
}

// open opens connections for the user and returns how many were accepted.
func (n *node) open(u status.UserID, times int) (accepted int) {
	for range times {
		if !n.users.Take(u).Refused() {
			accepted++
			n.ConnectionsChanged(u)
		}
	}
	return accepted
}

func (n *node) close(u status.UserID) {
	n.users.Release(u)
	n.ConnectionsChanged(u)
}

// waitForConnections waits until the node sees want connections of the user across the cluster.
func (n *node) waitForConnections(t *testing.T, u status.UserID, want int) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("%s has %d connections", u, want), func() bool { return n.users.Usage(u).Used == want })
}

func TestUserConnectionsCountOnAllNodes(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	n1, _ := join(t, e, "n1", longTimeout)
	n2, leave2 := join(t, e, "n2", longTimeout)
	n1.open("alice", 10)
	n2.open("alice", 8)
	n1.waitForConnections(t, "alice", 18)

	n3, _ := join(t, e, "n3", longTimeout) // missed all earlier updates
	n3.waitForConnections(t, "alice", 18)
	if accepted := n3.open("alice", 5); accepted != 2 {
		t.Errorf("accepted %d connections with 18 of 20 in use, want 2", accepted)
	}
	n1.waitForConnections(t, "alice", 20)
	if accepted := n1.open("alice", 1); accepted != 0 {
		t.Error("accepted a connection with 20 of 20 in use")
	}
	n1.close("alice")
	n3.waitForConnections(t, "alice", 19)
	n4, _ := join(t, e, "n4", 3*time.Second)
	n4.waitForConnections(t, "alice", 19)
	leave2()
	n4.waitForConnections(t, "alice", 11) // excludes the stopped node's connections
	if got := n3.users.Usage("bob").Used; got != 0 {
		t.Errorf("bob has %d connections", got)
	}
}

func TestLateJoinerReceivesCountsOfManyUsers(t *testing.T) {
	t.Parallel()
	const users = 2500
	e := enginetest.Start(t, enginetest.Options(t))
	n1, _ := join(t, e, "n1", longTimeout)
	for i := range users {
		n1.open(status.UserID(fmt.Sprint("u", i)), 1)
	}
	n2, _ := join(t, e, "n2", longTimeout)
	for i := range users {
		n2.waitForConnections(t, status.UserID(fmt.Sprint("u", i)), 1)
	}
}

func TestFailedLoginsAndChangesCountOnAllNodes(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	n1, _ := join(t, e, "n1", longTimeout)
	n2, _ := join(t, e, "n2", longTimeout)
	from := limit.Network(netip.MustParseAddr("2001:db8::1"))
	for range 20 {
		n1.failures.Add(time.Now(), from)
		n1.LoginFailed(from)
		n1.SubscriptionChanged("alice")
	}
	testkit.Eventually(t, "the other node rejects the address", func() bool { return n2.failures.Check(time.Now(), from).Refused() })
	testkit.Eventually(t, "the changes count on the other node", func() bool { return n2.changes.Load() == 20 })
	if n1.failures.Usage(time.Now(), from).Used != 20 || n1.changes.Load() != 0 {
		t.Error("the node counted its own updates")
	}
}

func TestNodeRequestsResyncAfterGap(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	n1, _ := join(t, e, "n1", longTimeout)
	other := enginetest.Connect(t, e, natsconf.ComponentPeers)
	missed, err := other.SubscribeSync("peers.tell.tally-missed.n1")
	if err != nil {
		t.Fatal(err)
	}
	publish := func(text string) {
		t.Helper()
		if err := other.Publish("peers.tell.tally.n9", []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	publish(`{"began":1,"number":1,"connections":{"alice":3,"bob":1}}`)
	n1.waitForConnections(t, "alice", 3)
	publish(`{"began":1,"number":3,"connections":{"alice":5}}`) // update 2 is lost
	m, err := missed.NextMsg(30 * time.Second)
	var target string
	if err != nil || json.Unmarshal(m.Data, &target) != nil || target != "n9" {
		t.Fatalf("nobody asks: %v", err)
	}
	n1.waitForConnections(t, "alice", 5)
	publish(`{"began":1,"number":4,"all":true,"connections":{"alice":2}}`)
	n1.waitForConnections(t, "alice", 2)
	n1.waitForConnections(t, "bob", 0)
	publish(`{"began":2,"number":1,"connections":{"bob":1}}`) // the node restarted
	n1.waitForConnections(t, "alice", 0)
	n1.waitForConnections(t, "bob", 1)
}

func TestStandaloneSyncerIsNoOp(t *testing.T) {
	t.Parallel()
	p, err := peers.New(nil, peers.Node{Name: "n1"}, peers.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range []*limitsync.Syncer{limitsync.New(p, limitsync.Limits{}), limitsync.New(nil, limitsync.Limits{})} {
		n.Start()
		n.ConnectionsChanged("alice")
		n.LoginFailed(netip.Prefix{})
		n.SubscriptionChanged("alice")
		n.Stop()
	}
}
