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

// node counts as a gateway does.
type node struct {
	*limitsync.Tally
	users    *limit.Counters[status.UserID]
	failures *limit.Windows[netip.Prefix]
	changes  atomic.Int64 // that users made elsewhere
}

// long is longer than any node is silent here.
const long = time.Hour

// join makes one more node of those that share the server, to which others are gone after
// the silence. It ends with the test, or by the function before.
func join(t *testing.T, e *engine.Engine, name string, silence time.Duration) (*node, func()) {
	t.Helper()
	p, err := peers.New(enginetest.Connect(t, e, natsconf.PartPeers, nats.NoEcho()), peers.Node{Name: name}, peers.Options{})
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
	n.Tally = limitsync.New(p, limitsync.Limits{
		Connections: n.users, Failures: n.failures,
		Changed: func(_ status.UserID, made int) { n.changes.Add(int64(made)) },
	})
	n.Wait(silence)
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

// open opens connections of the user, and returns how many were let in.
func (n *node) open(u status.UserID, times int) (in int) {
	for range times {
		if !n.users.Take(u).Refused() {
			in++
			n.Connections(u)
		}
	}
	return in
}

func (n *node) close(u status.UserID) {
	n.users.Release(u)
	n.Connections(u)
}

// used waits until the node counts so many connections of the user, on all nodes.
func (n *node) used(t *testing.T, u status.UserID, want int) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("%s has %d connections", u, want), func() bool { return n.users.Usage(u).Used == want })
}

func TestConnectionsOfAUserCountOnAllNodes(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	n1, _ := join(t, e, "n1", long)
	n2, leave2 := join(t, e, "n2", long)
	n1.open("alice", 10)
	n2.open("alice", 8)
	n1.used(t, "alice", 18)

	n3, _ := join(t, e, "n3", long) // it has heard nothing of what was before
	n3.used(t, "alice", 18)
	if in := n3.open("alice", 5); in != 2 {
		t.Errorf("%d more were let in beside 18 of 20", in)
	}
	n1.used(t, "alice", 20)
	if in := n1.open("alice", 1); in != 0 {
		t.Error("one more was let in beside 20 of 20")
	}
	n1.close("alice")
	n3.used(t, "alice", 19)
	n4, _ := join(t, e, "n4", 3*time.Second)
	n4.used(t, "alice", 19)
	leave2()
	n4.used(t, "alice", 11) // without those of the node that is gone
	if got := n3.users.Usage("bob").Used; got != 0 {
		t.Errorf("bob has %d connections", got)
	}
}

func TestManyUsersAreToldToWhoComesLater(t *testing.T) {
	t.Parallel()
	const users = 2500
	e := enginetest.Start(t, enginetest.Options(t))
	n1, _ := join(t, e, "n1", long)
	for i := range users {
		n1.open(status.UserID(fmt.Sprint("u", i)), 1)
	}
	n2, _ := join(t, e, "n2", long)
	for i := range users {
		n2.used(t, status.UserID(fmt.Sprint("u", i)), 1)
	}
}

func TestFailedLoginsAndChangesCountOnAllNodes(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	n1, _ := join(t, e, "n1", long)
	n2, _ := join(t, e, "n2", long)
	from := limit.Network(netip.MustParseAddr("2001:db8::1"))
	for range 20 {
		n1.failures.Add(time.Now(), from)
		n1.Failed(from)
		n1.Changed("alice")
	}
	testkit.Eventually(t, "the address has to wait on the other node", func() bool { return n2.failures.Check(time.Now(), from).Refused() })
	testkit.Eventually(t, "the changes count on the other node", func() bool { return n2.changes.Load() == 20 })
	if n1.failures.Usage(time.Now(), from).Used != 20 || n1.changes.Load() != 0 {
		t.Error("what a node tells comes back to it")
	}
}

func TestWhoHasMissedSomethingSaysSo(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	n1, _ := join(t, e, "n1", long)
	other := enginetest.Connect(t, e, natsconf.PartPeers)
	missed, err := other.SubscribeSync("peers.tell.tally-missed.n1")
	if err != nil {
		t.Fatal(err)
	}
	tell := func(text string) {
		t.Helper()
		if err := other.Publish("peers.tell.tally.n9", []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	tell(`{"began":1,"number":1,"connections":{"alice":3,"bob":1}}`)
	n1.used(t, "alice", 3)
	tell(`{"began":1,"number":3,"connections":{"alice":5}}`) // 2 is lost
	m, err := missed.NextMsg(30 * time.Second)
	var of string
	if err != nil || json.Unmarshal(m.Data, &of) != nil || of != "n9" {
		t.Fatalf("nobody asks: %v", err)
	}
	n1.used(t, "alice", 5)
	tell(`{"began":1,"number":4,"all":true,"connections":{"alice":2}}`)
	n1.used(t, "alice", 2)
	n1.used(t, "bob", 0)
	tell(`{"began":2,"number":1,"connections":{"bob":1}}`) // its process has begun anew
	n1.used(t, "alice", 0)
	n1.used(t, "bob", 1)
}

func TestANodeAloneTellsNobody(t *testing.T) {
	t.Parallel()
	p, err := peers.New(nil, peers.Node{Name: "n1"}, peers.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range []*limitsync.Tally{limitsync.New(p, limitsync.Limits{}), limitsync.New(nil, limitsync.Limits{})} {
		n.Start()
		n.Connections("alice")
		n.Failed(netip.Prefix{})
		n.Changed("alice")
		n.Stop()
	}
}
