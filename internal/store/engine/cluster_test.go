//go:build integration

package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

func TestClusterReplicatesStreamsAndEncryptsCallouts(t *testing.T) {
	t.Parallel()
	engines, options := enginetest.StartCluster(t)
	for i, e := range engines {
		if !e.SealsCallouts() {
			t.Errorf("server %d does not encrypt callout requests", i)
		}
	}
	info, err := statusStream(t, engines[0]).Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if info.Config.Replicas != 3 || info.Cluster == nil || len(info.Cluster.Replicas) != 2 {
		t.Errorf("STATUS: replicas %d, cluster %+v", info.Config.Replicas, info.Cluster)
	}
	live := subscribe(t, enginetest.Connect(t, engines[2], natsconf.ComponentFanout), "status.*.*")
	broadcaster := enginetest.Connect(t, engines[0], natsconf.ComponentBroadcaster)
	for { // retry until the subscription has propagated to all nodes
		sequence := publish(t, broadcaster, "ingest.c1.engine", "{}").Sequence
		if m, err := live.NextMsg(500 * time.Millisecond); err == nil {
			if m.Subject != "status.c1.engine" {
				t.Errorf("live on %s", m.Subject)
			}
			break
		}
		if sequence > 20 {
			t.Fatal("no live message arrived on the other server")
		}
	}
	// A lower retention limit on one node must not drop stored statuses.
	fill(t, engines[0], 5, "c2.engine")
	enginetest.Stop(t, engines[2])
	lower := options[2]
	lower.Retention.MaxPerSubject = 4
	enginetest.Stop(t, enginetest.Start(t, lower)) // for example from an outdated config file
	if n := statusState(t, engines[0]).Subjects["status.c2.engine"]; n != 5 {
		t.Errorf("got %d statuses after one node lowered its limit, want 5", n)
	}
	lower.AllowShrink = true
	enginetest.Start(t, lower)
	if n := statusState(t, engines[0]).Subjects["status.c2.engine"]; n != 4 {
		t.Errorf("got %d statuses with AllowShrink, want 4", n)
	}
}

func TestFanoutReceivesLeaderElectedAdvisory(t *testing.T) {
	t.Parallel()
	engines, _ := enginetest.StartCluster(t)
	info, err := statusStream(t, engines[0]).Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var leader int
	if _, err := fmt.Sscanf(info.Cluster.Leader, "n%d", &leader); err != nil {
		t.Fatal(err)
	}
	elected := subscribe(t, enginetest.Connect(t, engines[(leader+1)%3], natsconf.ComponentFanout), "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS")
	enginetest.Stop(t, engines[leader])
	m, err := elected.NextMsg(90 * time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(m.Data), fmt.Sprintf(`"leader":"n%d"`, leader)) {
		t.Errorf("the stopped node was elected: %s", m.Data)
	}
	// The epoch derives from the creation time, so all leaders must report the same one.
	now, err := statusStream(t, engines[(leader+1)%3]).Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !now.Created.Equal(info.Created) || now.Cluster.Leader == info.Cluster.Leader {
		t.Errorf("leader %s reports creation time %v, leader %s reported %v", now.Cluster.Leader, now.Created, info.Cluster.Leader, info.Created)
	}
}
