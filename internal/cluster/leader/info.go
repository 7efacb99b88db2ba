package leader

import "github.com/nats-io/nats.go/jetstream"

// Replied reports whether a stream's info came from its leader. During an election any replica
// replies, and may already name a leader whose writes it has not applied. Only a leader that has
// applied all earlier writes reports LeaderSince (nats-server 2.15.3). A partitioned leader counts
// until it steps down.
func Replied(c *jetstream.ClusterInfo) bool {
	switch {
	case c == nil: // a standalone server
		return true
	case c.Leader == "":
		return false
	}
	return c.LeaderSince != nil || len(c.Replicas) == 0
}
