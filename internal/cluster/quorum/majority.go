package quorum

import (
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// neverContacted is the idle time assigned to a follower that the leader has never reached.
const neverContacted = time.Duration(math.MaxInt64)

// Majority returns how many of n servers form a quorum.
func Majority(n int) int { return n/2 + 1 }

// SinceContact returns how long ago a leader last had contact with a quorum, which includes
// itself. followers are the other replicas, as the leader reports them.
func SinceContact(followers []*jetstream.PeerInfo) time.Duration {
	silent := []time.Duration{0} // the leader
	for _, f := range followers {
		if f.Active == 0 && !f.Current { // no contact since the election (nats-server 2.15.2)
			silent = append(silent, neverContacted)
		} else {
			silent = append(silent, f.Active)
		}
	}
	slices.Sort(silent)
	return silent[Majority(len(silent))-1]
}
