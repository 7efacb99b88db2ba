//go:build stress

package e2e

import (
	"testing"
	"time"
)

var (
	// clusterChaosShort injects each kind of node fault once.
	clusterChaosShort = chaosProfile{
		duration: 20 * time.Second, conversations: 6, rate: 60, statuswireClients: 8, coreClients: 4, wsClients: 4, sseClients: 3, quick: true,
		clientFaultInterval: time.Second, publisherFaultInterval: 3 * time.Second, restartInterval: 3 * time.Second,
		maxStall: 5 * time.Second, settleTimeout: time.Minute, nodes: 3,
	}
	clusterChaosLong = chaosProfile{
		duration: 5 * time.Minute, conversations: 20, rate: 200, statuswireClients: 20, coreClients: 10, wsClients: 10, sseClients: 6,
		clientFaultInterval: time.Second, publisherFaultInterval: 10 * time.Second, restartInterval: 15 * time.Second,
		maxStall: 20 * time.Second, settleTimeout: 2 * time.Minute, nodes: 3,
	}
)

// TestClusterChaos injects faults into three data nodes and one edge node, while clients and
// publishers connect to random nodes. `make test-chaos-cluster` runs the long profile.
func TestClusterChaos(t *testing.T) {
	profile := clusterChaosShort
	if *chaosFull {
		profile = clusterChaosLong
	}
	runChaos(t, profile)
}
