package checkpoint_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
)

func threeNodes(t *testing.T) checkpoint.Nodes {
	t.Helper()
	n := checkpoint.Nodes{}
	for i := range 3 {
		n[fmt.Sprint("n", i+1)] = newStore(t, checkpoint.Options{})
	}
	return n.EnableBroadcasts()
}

var tabKey = key("alice", "1")

func TestResumeAcrossNodes(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	seq := uint64(0)
	for _, node := range []string{"n1", "n2", "n3", "n1", "n2", "n3", "n3", "n1"} {
		h := mustOpen(t, nodes[node], tabKey)
		wantResumesFrom(t, h, engineSubject(1), seq) // the position of the previous connection
		nodes.Broadcast(node)
		seq += 100
		setSequence(h, engineSubject(1), seq-50)
		nodes.Write(node)
		setSequence(h, engineSubject(1), seq)
		h.Close()
		nodes.Broadcast(node)
	}
}

func TestResumeFromLastWriteOfCrashedNode(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	h := mustOpen(t, nodes["n1"], tabKey)
	setSequence(h, engineSubject(1), 100)
	nodes.Write("n1")
	setSequence(h, engineSubject(1), 150) // lost in the crash
	h = mustOpen(t, nodes["n2"], tabKey)
	wantResumesFrom(t, h, engineSubject(1), 100)
	nodes.Broadcast("n2")
	setSequence(h, engineSubject(1), 300)
	h.Close()
	nodes.Broadcast("n2")
	wantResumesFrom(t, mustOpen(t, nodes["n3"], tabKey), engineSubject(1), 300)
}

// The tab moves from n1 to n2, and n3 is partitioned from n2. When n1 drops its checkpoints, n3
// must keep its copy, or the tab could not resume there.
func TestResumeOnNodePartitionedFromPreviousNode(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(nodes checkpoint.Nodes, h *checkpoint.Holder){
		"close is noticed immediately": func(nodes checkpoint.Nodes, h *checkpoint.Holder) {
			h.Close()
			nodes.Broadcast("n1")
		},
		"close is noticed late": func(checkpoint.Nodes, *checkpoint.Holder) {},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := threeNodes(t)
			first := mustOpen(t, nodes["n1"], tabKey)
			setSequence(first, engineSubject(1), 100)
			nodes.Write("n1")
			leave(nodes, first)

			partition := checkpoint.Nodes{"n1": nodes["n1"], "n2": nodes["n2"]}
			second := mustOpen(t, nodes["n2"], tabKey)
			wantResumesFrom(t, second, engineSubject(1), 100)
			partition.Broadcast("n2")
			setSequence(second, engineSubject(1), 200)
			partition.Write("n2")
			first.Close()
			nodes.Write("n1")
			nodes.Broadcast("n1")

			third := mustOpen(t, nodes["n3"], tabKey)
			wantResumesFrom(t, third, engineSubject(1), 100)
			nodes.Broadcast("n3")
			setSequence(third, engineSubject(1), 300)
			third.Close()
			nodes.Broadcast("n3")
			wantResumesFrom(t, mustOpen(t, nodes["n1"], tabKey), engineSubject(1), 300)
		})
	}
}

// The client reconnects before the broadcast about its closed connection arrives.
func TestLateBroadcastUpdatesSuccessor(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	first := mustOpen(t, nodes["n1"], tabKey)
	setSequence(first, engineSubject(1), 100)
	setSequence(first, engineSubject(2), 100)
	nodes.Write("n1")
	setSequence(first, engineSubject(1), 150)
	setSequence(first, engineSubject(2), 160)

	second := mustOpen(t, nodes["n2"], tabKey)
	wantResumesFrom(t, second, engineSubject(1), 100)
	first.Close()
	nodes.Broadcast("n1")
	wantResumesFrom(t, second, engineSubject(2), 160)
	setSequence(second, engineSubject(1), 200)
	setSequence(second, engineSubject(2), 200)
	nodes.Broadcast("n2")
	second.Close()
	nodes.Broadcast("n2")
	for i, node := range []string{"n1", "n3"} { // n1 has dropped its old checkpoints
		h := mustOpen(t, nodes[node], tabKey)
		wantResumesFrom(t, h, engineSubject(1), uint64(200+i))
		nodes.Broadcast(node)
		setSequence(h, engineSubject(1), 201)
		h.Close()
		nodes.Broadcast(node)
	}
}

// The tab's first node has crashed, so it never reports that the tab has left.
func TestUnsubscribedSubjectIsNotRestoredFromOldNode(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	setSequence(mustOpen(t, nodes["n1"], tabKey), engineSubject(1), 100)
	nodes.Write("n1")
	h := mustOpen(t, nodes["n2"], tabKey)
	wantResumesFrom(t, h, engineSubject(1), 100)
	setSequence(h, engineSubject(1), 200)
	nodes.Broadcast("n2")
	h.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}})
	h.Close()
	nodes.Broadcast("n2")
	wantResumesFrom(t, mustOpen(t, nodes["n3"], tabKey), engineSubject(1), 0)
}

func TestTabsSharingKeyOnTwoNodesMissNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		slow := mustOpen(t, nodes["n1"], tabKey)
		setSequence(slow, engineSubject(1), 100)
		nodes.Write("n1")
		fast := mustOpen(t, nodes["n2"], tabKey)
		wantResumesFrom(t, fast, engineSubject(1), 100)
		nodes.Broadcast("n2")
		setSequence(fast, engineSubject(1), 500)
		nodes.Write("n2")
		time.Sleep(time.Minute)
		slow.Heard() // shows that it is a different tab from the one on n2
		setSequence(slow, engineSubject(1), 101)
		nodes.Write("n1")
		setSequence(fast, engineSubject(1), 600)
		slow.Close()
		nodes.Broadcast("n1")
		h := mustOpen(t, nodes["n3"], tabKey)
		if p, ok := h.Take(engineSubject(1)); !ok || p.Place.After > 101 {
			t.Errorf("resumes from %d, %v; want at most 101", p.Place.After, ok)
		}
	})
}

// Both tabs reconnect to a third node. The slower one must not resume from the position of the
// faster one.
func TestTabsSharingKeyResumeOnSameNode(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	slow, fast := mustOpen(t, nodes["n1"], tabKey), mustOpen(t, nodes["n2"], tabKey)
	setSequence(slow, engineSubject(1), 100)
	setSequence(fast, engineSubject(1), 300)
	nodes.Write("n1")
	nodes.Write("n2")
	h := mustOpen(t, nodes["n3"], tabKey)
	wantResumesFrom(t, h, engineSubject(1), 100)
	setSequence(h, engineSubject(1), 500)
	nodes.Broadcast("n3")
	wantResumesFrom(t, mustOpen(t, nodes["n3"], tabKey), engineSubject(1), 100)
}

// A node that recovers from a stall reads input that the client sent before it moved to another
// node.
func TestLateInputDoesNotReviveSupersededConnection(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	old := mustOpen(t, nodes["n1"], tabKey)
	setSequence(old, engineSubject(1), 100)
	nodes.Write("n1")
	h := mustOpen(t, nodes["n2"], tabKey)
	wantResumesFrom(t, h, engineSubject(1), 100)
	setSequence(h, engineSubject(1), 900)
	nodes.Broadcast("n2")
	old.Heard()
	old.Close()
	nodes.Broadcast("n1")
	nodes.Write("n1")
	h.Close()
	nodes.Broadcast("n2")
	for _, node := range []string{"n1", "n3"} {
		h := mustOpen(t, nodes[node], tabKey)
		wantResumesFrom(t, h, engineSubject(1), 900)
		nodes.Broadcast(node)
		setSequence(h, engineSubject(1), 900)
		h.Close()
		nodes.Broadcast(node)
	}
}

// While the stream has no leader, a SUB is slow and later input from the client waits behind
// it.
func TestInputQueuedBehindSubscribeDoesNotReviveConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		old := mustOpen(t, nodes["n1"], tabKey)
		setSequence(old, engineSubject(1), 100)
		nodes.Write("n1")
		h := mustOpen(t, nodes["n2"], tabKey)
		wantResumesFrom(t, h, engineSubject(1), 100)
		nodes.Broadcast("n2")
		time.Sleep(10 * time.Second)
		setSequence(old, engineSubject(2), 100)
		old.Heard()
		old.Close()
		nodes.Broadcast("n1")
		setSequence(h, engineSubject(1), 900)
		h.Close()
		nodes.Broadcast("n2")
		wantResumesFrom(t, mustOpen(t, nodes["n3"], tabKey), engineSubject(1), 900)
	})
}

// A client gives up on a SUB that waits for an election, and reconnects to the same node. Its old
// connection must not count as a second tab, whose position would never advance.
func TestReconnectDuringBlockedSubscribeKeepsNoOldPosition(t *testing.T) {
	for name, c := range map[string]struct {
		blocked, inputAfter time.Duration
		want                uint64
	}{
		"queued input":                     {8 * time.Second, 0, 900},
		"a second tab, after the election": {8 * time.Second, time.Second, 100},
		"a second tab, without a delay":    {time.Millisecond, 0, 100},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes := threeNodes(t)
				old, start := mustOpen(t, nodes["n1"], tabKey), time.Now()
				setSequence(old, engineSubject(1), 100)
				time.Sleep(c.blocked)
				h := mustOpen(t, nodes["n1"], tabKey)
				wantResumesFrom(t, h, engineSubject(1), 100)
				old.Blocked(start)
				time.Sleep(c.inputAfter)
				old.Heard()
				old.Close()
				setSequence(h, engineSubject(1), 900)
				nodes.Write("n1")
				wantResumesFrom(t, mustOpen(t, nodes["n2"], tabKey), engineSubject(1), c.want)
			})
		})
	}
}

func TestStalledNodeDoesNotEraseNewerCheckpoints(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	others := checkpoint.Nodes{"n2": nodes["n2"], "n3": nodes["n3"]}
	moveTo := func(reachable checkpoint.Nodes, node string, from, to uint64) {
		t.Helper()
		h := mustOpen(t, nodes[node], tabKey)
		wantResumesFrom(t, h, engineSubject(1), from)
		reachable.Broadcast(node)
		setSequence(h, engineSubject(1), to)
		h.Close()
		reachable.Broadcast(node)
	}
	old := mustOpen(t, nodes["n1"], tabKey)
	setSequence(old, engineSubject(1), 100)
	nodes.Write("n1")
	moveTo(others, "n2", 100, 500)
	moveTo(others, "n3", 500, 900)
	old.Heard()
	old.Close()
	nodes.Broadcast("n1")
	moveTo(nodes, "n1", 100, 150) // n1 has missed the newer positions
	moveTo(nodes, "n2", 900, 950)
	nodes.Write("n3")
	moveTo(nodes, "n1", 950, 960)
	moveTo(nodes, "n3", 960, 970)
}

// This happens when a node loads records from the stream after it has received newer
// broadcasts.
func TestOlderReportDoesNotReplaceNewer(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	var late []func()
	for _, seq := range []uint64{0, 100} {
		h := mustOpen(t, nodes["n1"], tabKey)
		wantResumesFrom(t, h, engineSubject(1), seq)
		setSequence(h, engineSubject(1), seq+100)
		h.Close()
		late = append(late, nodes.DelayBroadcast("n1"))
	}
	late[1]()
	late[0]()
	wantResumesFrom(t, mustOpen(t, nodes["n3"], tabKey), engineSubject(1), 200)
}

func TestRemoteReportDoesNotChangeLocalConnection(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	h := mustOpen(t, nodes["n1"], tabKey)
	setSequence(h, engineSubject(1), 100)
	other := mustOpen(t, nodes["n2"], tabKey)
	setSequence(other, engineSubject(1), 900)
	nodes.Write("n2")
	other.Close()
	nodes.Broadcast("n2")
	h.Close()
	nodes.Broadcast("n1")
	for _, node := range []string{"n1", "n3"} {
		if p, ok := mustOpen(t, nodes[node], tabKey).Take(engineSubject(1)); !ok || p.Place.After != 100 {
			t.Errorf("on %s: resumes from %d, %v; want 100", node, p.Place.After, ok)
		}
	}
}

func TestPerUserLimitAppliesToRemoteKeys(t *testing.T) {
	t.Parallel()
	nodes := checkpoint.Nodes{"n1": newStore(t, checkpoint.Options{}), "n2": newStore(t, checkpoint.Options{MaxAwayPerUser: 3})}.EnableBroadcasts()
	bob := mustOpen(t, nodes["n1"], key("bob", "1"))
	setSequence(bob, engineSubject(1), 7)
	nodes.Write("n1")
	for i := range 10 {
		setSequence(mustOpen(t, nodes["n1"], key("alice", fmt.Sprint(i))), engineSubject(1), 5)
		nodes.Write("n1")
	}
	if n := nodes["n2"].Stats().Keys; n != 4 {
		t.Errorf("got %d keys, want one for bob and three for alice", n)
	}
	wantResumesFrom(t, mustOpen(t, nodes["n2"], key("bob", "1")), engineSubject(1), 7)
}

func TestRemoteCheckpointsExpireWithoutRewrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		setSequence(mustOpen(t, nodes["n1"], tabKey), engineSubject(1), 5)
		nodes.Write("n1")
		time.Sleep(day)
		if n := nodes["n2"].Stats().Keys; n != 1 {
			t.Fatalf("%d keys", n)
		}
		time.Sleep(day / 2)
		if s := nodes["n2"].Stats(); s.Keys != 0 || s.Bytes != 0 {
			t.Errorf("got %+v, want an empty store", s)
		}
	})
}
