package checkpoint_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
)

func closeAt(h *checkpoint.Holder, sequence uint64) {
	setSequence(h, engineSubject(1), sequence)
	h.Close()
}

func TestCheckpointLastsADay(t *testing.T) {
	t.Parallel()
	for sleep, want := range map[time.Duration]uint64{24*time.Hour - time.Minute: 100, 24*time.Hour + time.Minute: 0} {
		for _, node := range []string{"n1", "n2"} {
			synctest.Test(t, func(t *testing.T) {
				nodes := threeNodes(t)
				closeAt(nodes["n1"].Open(tabKey), 100)
				time.Sleep(time.Minute)
				stream := map[string]checkpoint.WrittenRecords{"n1": nodes.Write("n1")}
				nodes.Restart("n1", newStore(t, checkpoint.Options{}), stream)
				time.Sleep(sleep - time.Minute)
				wantResumesFrom(t, nodes[node].Open(tabKey), engineSubject(1), want)
				if got := nodes["n3"].Stats(); want == 0 && got != (checkpoint.Stats{}) {
					t.Errorf("after the expiry, a node still has %+v", got)
				}
			})
		}
	}
}

func TestCheckpointOutlivesItsNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		setSequence(nodes["n1"].Open(tabKey), engineSubject(1), 100)
		nodes.Write("n1")
		delete(nodes, "n1")
		time.Sleep(time.Hour)
		stream := map[string]checkpoint.WrittenRecords{"n2": nodes.Write("n2"), "n3": nodes.Write("n3")}
		nodes.Restart("n4", newStore(t, checkpoint.Options{}), stream)
		h := nodes["n4"].Open(tabKey)
		wantResumesFrom(t, h, engineSubject(1), 100, 0)
		closeAt(h, 200)
		nodes.Broadcast("n4")
		wantResumesFrom(t, nodes["n2"].Open(tabKey), engineSubject(1), 200)
	})
}

func TestOldPageLoadsRaiseNoAlertAndOpenNoTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{MaxKeys: 1})
		closeAt(s.Open(key("alice", "old")), 100)
		time.Sleep(time.Hour)
		if got := s.Places(); len(got) != 0 {
			t.Errorf("a restart would open %v", got)
		}
		for want, name := range []string{"evicts an old one", "evicts a recent one"} {
			closeAt(s.Open(key("alice", name)), 100)
			if got := s.Stats().Forgotten; got != uint64(want) {
				t.Errorf("%s: %d forgotten, want %d", name, got, want)
			}
		}
	})
}

func TestUnacknowledgedHistoryStartReachesOtherNodes(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	nodes["n1"].Open(tabKey).Set(map[string]checkpoint.Checkpoint{engineSubject(1): {Subscriptions: 1, AtHistoryStart: true}})
	nodes.Write("n1")
	if got, _ := nodes["n2"].Open(tabKey).Take(engineSubject(1)); !got.AtHistoryStart {
		t.Errorf("resumes from %+v", got)
	}
}

// The history precedes the first checkpoint, so a later checkpoint can have a lower position.
func TestPartlyReceivedHistoryContinuesAfterLateReport(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	first := nodes["n1"].Open(tabKey)
	atStart := checkpoint.Checkpoint{Subscriptions: 1, AtHistoryStart: true}
	atStart.Place.After = 1000
	first.Set(map[string]checkpoint.Checkpoint{engineSubject(1): atStart})
	nodes.Write("n1")
	closeAt(first, 900)
	second := nodes["n2"].Open(tabKey)
	nodes.Broadcast("n1")
	if got, _ := second.Take(engineSubject(1)); got.AtHistoryStart || got.Place.After != 900 {
		t.Errorf("resumes from %+v, want 900", got)
	}
}

func TestUnchangedPagesAreNotWrittenAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		closeAt(nodes["n1"].Open(key("alice", "closed")), 100)
		setSequence(nodes["n1"].Open(key("alice", "open")), engineSubject(1), 100)
		closedSocket(nodes["n1"], 5, "tool", 10)
		for minute := range 60 {
			for name := range nodes {
				nodes.Heartbeat(name)
			}
			for name := range nodes {
				if written := nodes.Write(name); len(written) > 0 && minute > 0 {
					t.Fatalf("%s writes %d records in minute %d", name, len(written), minute)
				}
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestIdlePageResumesADayAfterItsNodeWasKilled(t *testing.T) {
	t.Parallel()
	for sleep, want := range map[time.Duration]uint64{24*time.Hour - time.Minute: 100, 24*time.Hour + 10*time.Minute: 0} {
		synctest.Test(t, func(t *testing.T) {
			nodes := threeNodes(t)
			setSequence(nodes["n1"].Open(tabKey), engineSubject(1), 100)
			nodes.Write("n1")
			time.Sleep(11 * time.Hour)
			nodes.Heartbeat("n1")
			delete(nodes, "n1")
			time.Sleep(5 * time.Minute)
			nodes.Write("n2")
			time.Sleep(sleep - 5*time.Minute)
			wantResumesFrom(t, nodes["n2"].Open(tabKey), engineSubject(1), want)
		})
	}
}

func TestRestartsDoNotProlongCheckpointOfKilledNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := checkpoint.Nodes{"n1": newStore(t, checkpoint.Options{})}
		setSequence(nodes["n1"].Open(tabKey), engineSubject(1), 100)
		for range 2 {
			nodes.Restart("n1", newStore(t, checkpoint.Options{}), map[string]checkpoint.WrittenRecords{"n1": nodes.Write("n1")})
			if got := nodes["n1"].Stats().Keys; got != 1 {
				t.Fatalf("%d keys were restored", got)
			}
			time.Sleep(13 * time.Hour)
		}
		wantResumesFrom(t, nodes["n1"].Open(tabKey), engineSubject(1), 0)
	})
}
