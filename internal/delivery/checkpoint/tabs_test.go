package checkpoint_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
)

// openLivingTab opens a connection whose client answers probes.
func openLivingTab(t *testing.T, s *checkpoint.Store, sequence uint64) *checkpoint.Holder {
	t.Helper()
	h := mustOpen(t, s, tabKey)
	h.SetProbe(h.Heard)
	h.Take(engineSubject(1))
	setSequence(h, engineSubject(1), sequence)
	synctest.Wait()
	return h
}

// passTime lets the nodes exchange their heartbeats and records for some minutes.
func passTime(nodes checkpoint.Nodes) {
	for range 10 {
		for name := range nodes {
			nodes.Heartbeat(name)
			nodes.Broadcast(name)
			nodes.Write(name)
			synctest.Wait()
		}
		time.Sleep(time.Minute)
	}
}

func TestTabDoesNotErasePositionOfSleepingTabWithItsName(t *testing.T) {
	t.Parallel()
	for name, act := range map[string]func(*testing.T, checkpoint.Nodes, *checkpoint.Holder){
		"stays": func(*testing.T, checkpoint.Nodes, *checkpoint.Holder) {},
		"reconnects": func(t *testing.T, nodes checkpoint.Nodes, awake *checkpoint.Holder) {
			awake.Close()
			openLivingTab(t, nodes["n1"], 300)
		},
		"reconnects before its close is noticed": func(t *testing.T, nodes checkpoint.Nodes, awake *checkpoint.Holder) {
			awake.SetProbe(nil)
			openLivingTab(t, nodes["n1"], 300)
			awake.Close()
		},
		"moves to another node": func(t *testing.T, nodes checkpoint.Nodes, awake *checkpoint.Holder) {
			awake.Close()
			nodes.Broadcast("n1")
			openLivingTab(t, nodes["n2"], 300)
		},
	} {
		for _, first := range []string{"n1", "n2"} {
			for _, back := range []string{"n1", "n2", "n3"} {
				t.Run(name+"/"+first+"/"+back, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						nodes := threeNodes(t)
						sleeper := openLivingTab(t, nodes[first], 100)
						nodes.Write(first)
						awake := openLivingTab(t, nodes["n1"], 100)
						passTime(nodes)
						sleeper.Close()
						setSequence(awake, engineSubject(1), 200)
						passTime(nodes)
						act(t, nodes, awake)
						passTime(nodes)
						wantResumesFrom(t, mustOpen(t, nodes[back], tabKey), engineSubject(1), 100)
					})
				})
			}
		}
	}
}

func TestPositionOfTabIsNotReplayedAfterItHasReturned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		sleeper := openLivingTab(t, s, 100)
		awake := openLivingTab(t, s, 200)
		sleeper.Close()
		openLivingTab(t, s, 200)
		awake.Close()
		wantResumesFrom(t, mustOpen(t, s, tabKey), engineSubject(1), 200)
	})
}

func TestPositionOfTabThatNeverReturnsExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		sleeper := openLivingTab(t, s, 100)
		awake := openLivingTab(t, s, 200)
		sleeper.Close()
		for range 30 {
			time.Sleep(time.Hour)
			awake.Close()
			awake = openLivingTab(t, s, 200)
		}
		awake.Close()
		wantResumesFrom(t, mustOpen(t, s, tabKey), engineSubject(1), 200)
	})
}

// The page moves to n2 before that node knows its first checkpoint, and so begins again.
func TestOutdatedCheckpointIsNotReplayedAllDay(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	visit{100, 0}.make(nodes["n1"])
	visit{150, 200}.make(nodes["n2"])
	nodes.Write("n1")
	nodes.Write("n2")
	for i, node := range []string{"n3", "n2", "n1", "n3", "n2"} {
		h := mustOpen(t, nodes[node], tabKey)
		wantResumesFrom(t, h, engineSubject(1), uint64(200+i))
		closeAt(h, uint64(201+i))
		nodes.Broadcast(node)
	}
}
