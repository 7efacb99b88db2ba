package clientconn

import (
	"context"
	"errors"
	"time"
)

// A partitioned node knows neither the stream's present position nor the other nodes' checkpoints. A named
// page may have received newer statuses elsewhere, and would get older ones here after the
// repair. The node closes its connection instead (ADR 0057).

const (
	// recentContact is longer than the interval of the nodes' regular messages, so that a subscription
	// usually needs no round trip.
	recentContact = 3 * time.Second
	// contactTimeout limits that round trip.
	contactTimeout = 2 * time.Second
)

var errPartitioned = errors.New("this node has no contact with a majority of the data nodes")

// isWithMajority reports whether this node has recently been in contact with a majority.
func (s *Session) isWithMajority() bool {
	ctx, cancel := context.WithTimeout(s.ctx, contactTimeout)
	defer cancel()
	return s.hub.deps.Checkpoints.AwaitSharing(ctx, time.Now().Add(-recentContact)) == nil
}
