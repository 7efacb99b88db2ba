//go:build stress

package e2e

import (
	"testing"
	"time"
)

func TestStressFrozenNodeDoesNotSlowPublishing(t *testing.T) {
	c := startCluster(t, 3)
	c.Nodes[0].run(t, "conversation", "create", "c1", "--owner", "alice")
	for _, n := range c.Nodes {
		n.awaitConversation(t, "c1")
	}
	if median := publishWithFrozenNode(t, c); median > time.Second {
		t.Errorf("half of the publishes took %v or more", median)
	}
}
