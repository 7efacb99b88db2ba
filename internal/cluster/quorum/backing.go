package quorum

import (
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/fence"
	"github.com/statuswire/statuswire/internal/cluster/leader"
)

// maxSilence is shorter than any stall in which another leader can be elected.
const maxSilence = fence.StallThreshold - 500*time.Millisecond

// BacksReply reports whether a stream's info is from its leader, and that leader has had contact with
// a quorum since any stall ended.
func BacksReply(c *jetstream.ClusterInfo) bool {
	if c == nil { // a standalone server
		return true
	}
	return leader.Replied(c) && SinceContact(c.Replicas) < maxSilence
}
