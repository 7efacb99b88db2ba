package externalstream

import (
	"reflect"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

func TestWhichPathsMayCrossLeafNode(t *testing.T) {
	for name, tt := range map[string]struct {
		connected, stream location
		want              bool
	}{
		"single server":                {location{"", "", "a"}, location{"", "", "a"}, false},
		"stream on the leaf":           {location{"edge", "a", "a"}, location{"edge", "a", "a"}, false},
		"cluster":                      {location{"", "east", "a"}, location{"", "east", "b"}, false},
		"cluster with a server's name": {location{"", "a", "a"}, location{"", "a", "b"}, false},
		"server without JetStream":     {location{"", "east", "a"}, location{"hub", "east", "b"}, false},
		"supercluster":                 {location{"", "west", "a"}, location{"", "east", "b"}, false},
		"supercluster with a domain":   {location{"hub", "west", "a"}, location{"hub", "east", "b"}, false},
		"leaf of a single server":      {location{"", "", "a"}, location{"hub", "", "b"}, true},
		"leaf that extends the domain": {location{"hub", "a", "a"}, location{"hub", "east", "b"}, true},
		"cluster of leaves":            {location{"", "edge", "a"}, location{"hub", "east", "b"}, true},
		"from the hub to a leaf":       {location{"hub", "east", "a"}, location{"hub", "b", "b"}, true},
		"one name in two domains":      {location{"edge", "nats-0", "nats-0"}, location{"hub", "", "nats-0"}, true},
	} {
		if got := tt.connected.mayCrossLeaf(tt.stream); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestConsumerOnLaggingReplicaProvesNothing(t *testing.T) {
	end := streamEnd{cluster: &jetstream.ClusterInfo{Leader: "leader", Replicas: []*jetstream.PeerInfo{{Name: "current", Current: true}, {Name: "lagging"}}}}
	for host, want := range map[string]bool{"leader": true, "current": true, "lagging": false, "": false} {
		if got := end.isKnownTo(&jetstream.ConsumerInfo{Cluster: &jetstream.ClusterInfo{Leader: host}}); got != want {
			t.Errorf("a consumer on %q: got %t", host, got)
		}
	}
}

func TestGapsBeyondTheLimitAreReportedAsLoss(t *testing.T) {
	b := &deferredRange{First: 1}
	b.extend(1)
	b.extendByGap(gap{Seq: 3}, true)
	b.extendByGap(gap{Seq: 5, Run: dependentRun{ID: "r"}}, true)
	b.extend(7)
	b.extendByGap(gap{Seq: 9}, false)
	b.extend(11)
	b.extend(13)
	want := []gap{{Seq: 3, Previous: 1, Next: 5}, {Seq: 5, Previous: 3, Next: 11, Run: dependentRun{ID: "r"}, HasGrown: true}}
	if !reflect.DeepEqual(b.Gaps, want) || b.Last != 13 {
		t.Errorf("got %+v up to %d", b.Gaps, b.Last)
	}

	b = &deferredRange{First: 1}
	b.extendByGap(gap{Seq: 1, Run: dependentRun{ID: "r"}}, false)
	if want := []gap{{Seq: 1, HasGrown: true}}; !reflect.DeepEqual(b.Gaps, want) {
		t.Errorf("got %+v", b.Gaps)
	}
}
