//go:build integration

package authcallout_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startCluster starts a three-server cluster.
func startCluster(t *testing.T) []*fixture {
	t.Helper()
	options := enginetest.Cluster(t, 0)
	for i := range options {
		options[i].Config = []byte(withLongAuthTimeout(string(options[i].Config)))
	}
	var nodes []*fixture
	for _, e := range enginetest.StartAll(t, options) {
		nodes = append(nodes, &fixture{engine: e, keys: options[0].Keys, sessions: session.NewRegistry()})
	}
	return nodes
}

// With a queue group, half of the grants would be recorded in a process that does not own the
// connection.
func TestClusterCalloutServesOnlyOwnServer(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	for _, n := range nodes {
		if !n.engine.SealsCallouts() {
			t.Error("requests leave the process and are not encrypted")
		}
		nc, err := n.engine.Connect(natsconf.ComponentCallout)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		n.service = n.serve(t, nc, fixtureOptions{opts: authcallout.Options{}})
		defer stop(t, n.service.Stop)
	}
	// The other callout receives requests only after its subscription has propagated.
	fields := map[string]string{"auth_token": token(t, "alice", time.Hour)}
	testkit.Eventually(t, "the servers to know both callouts", func() bool {
		nodes[0].connect(t, session.AccessRequest{}, fields)
		nodes[1].connect(t, session.AccessRequest{}, fields)
		return nodes[0].service.Stats().Foreign > 0 && nodes[1].service.Stats().Foreign > 0
	})
	var clients sync.WaitGroup
	for range 20 {
		for _, n := range nodes {
			clients.Go(func() {
				l, err := n.dial(session.AccessRequest{Join: "c1"}, fields)
				if err != nil || l.reply != "PONG" || l.jwt == "" {
					t.Errorf("server says %q, %v, %v", l.reply, l.denial, err)
				}
			})
		}
	}
	clients.Wait()
	for _, n := range nodes {
		testkit.Eventually(t, "the other server's requests to be ignored", func() bool { return n.service.Stats().Foreign >= 20 })
		if s := n.service.Stats(); len(s.Denied) != 0 {
			t.Errorf("stats %+v: want grants only", s)
		}
	}
}

// The node that revokes a key does not know which nodes its clients are connected to.
func TestClusterKeyRevocationReachesAllNodes(t *testing.T) {
	t.Parallel()
	var nodes []*keyFixture
	for _, r := range startCluster(t) {
		nodes = append(nodes, withKeys(t, r, fixtureOptions{}))
	}
	kp := nodes[0].create(t, "ci", keyring.RoleService)
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	closed := make([]atomic.Bool, len(nodes))
	for i, n := range nodes {
		testkit.Eventually(t, "the node to know the key", func() bool { _, ok := n.ring.ByPublic(public); return ok })
		if _, err := n.login(t, kp, nats.ClosedHandler(func(*nats.Conn) { closed[i].Store(true) })); err != nil {
			t.Fatalf("node %d: %v", i, err)
		}
	}
	if _, err := nodes[0].ring.End(t.Context(), "ci"); err != nil {
		t.Fatal(err)
	}
	for i, n := range nodes {
		testkit.Eventually(t, "its connections to be closed", closed[i].Load)
		if _, err := n.login(t, kp); err == nil {
			t.Errorf("node %d: login with the revoked key succeeded", i)
		}
	}
}
