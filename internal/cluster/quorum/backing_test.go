package quorum_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
)

func TestOnlyLeaderProvesQuorumContact(t *testing.T) {
	t.Parallel()
	seenByN1 := []*jetstream.PeerInfo{{Name: "n2", Current: true, Active: time.Millisecond}, {Name: "n3"}}
	for _, tc := range []struct {
		sender string
		reply  jetstream.ClusterInfo
		want   bool
	}{
		{"the leader", jetstream.ClusterInfo{Leader: "n1", LeaderSince: new(time.Now()), Replicas: seenByN1}, true},
		{"the only replica", jetstream.ClusterInfo{Leader: "n1"}, true},
		{"a leader that is catching up", jetstream.ClusterInfo{Leader: "n1", Replicas: seenByN1}, false},
		{"a follower", jetstream.ClusterInfo{Leader: "n2", Replicas: seenByN1}, false},
		{"a candidate", jetstream.ClusterInfo{Replicas: seenByN1}, false},
	} {
		if got := quorum.BacksReply(&tc.reply); got != tc.want {
			t.Errorf("%s: got %v", tc.sender, got)
		}
	}
}
