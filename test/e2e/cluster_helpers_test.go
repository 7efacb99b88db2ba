package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// leader returns the node that leads the stream.
func (c *cluster) leader(t testing.TB, stream string) *clusterNode {
	t.Helper()
	for deadline := time.Now().Add(testkit.WaitLimit); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		for _, n := range c.Nodes {
			name, err := n.leaderOf(t, stream)
			if err != nil {
				continue // the node is down or knows no leader
			}
			for _, other := range c.Nodes {
				if other.Name == name {
					return other
				}
			}
		}
	}
	t.Fatalf("stream %s has no leader", stream)
	return nil
}

// leaderOf returns the name of the stream's leader according to this node.
func (n *clusterNode) leaderOf(t testing.TB, stream string) (name string, err error) {
	key, err := nats.NkeyOptionFromSeed(n.DataDir + "/keys/operator.nk")
	if err != nil {
		return "", err
	}
	nc, err := nats.Connect(n.NATS, key, nats.CustomInboxPrefix(inboxPrefix("operator")), nats.Timeout(time.Second))
	if err != nil {
		return "", err
	}
	defer nc.Close()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(time.Second))
	if err != nil {
		return "", err
	}
	s, err := js.Stream(t.Context(), stream)
	if err != nil {
		return "", err
	}
	if s.CachedInfo().Cluster == nil {
		return "", fmt.Errorf("%s is in no cluster", n.Name)
	}
	return s.CachedInfo().Cluster.Leader, nil
}

// subscribe connects to the node over WebSocket as the user, and subscribes.
func (n *clusterNode) subscribe(t testing.TB, user, subject string) *nats.Subscription {
	t.Helper()
	nc, err := nats.Connect(n.WS, nats.Token(n.run(t, "token", "--user", user)), nats.MaxReconnects(0), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	sub, err := nc.SubscribeSync(subject)
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	return sub
}
