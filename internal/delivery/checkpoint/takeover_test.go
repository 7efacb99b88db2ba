package checkpoint_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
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
	return n.Share()
}

var tab = key("alice", "1")

func TestATabThatMovesFromNodeToNodeGoesOnWhereItWas(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	at := uint64(0)
	for _, node := range []string{"n1", "n2", "n3", "n1", "n2", "n3", "n3", "n1"} {
		h := open(t, nodes[node], tab)
		wantTaken(t, h, engineOf(1), at) // from the last one, and no other
		nodes.Tell(node)
		at += 100
		set(h, engineOf(1), at-50)
		nodes.Write(node)
		set(h, engineOf(1), at)
		h.Close()
		nodes.Tell(node)
	}
}

// A tab that lives for days has followed very many connections: their ends were seen at
// once, or late, or never.
func TestATabThatRoamsForLongWhileNodesAreKilledGetsFewDoubles(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) { roam(t, rand.New(rand.NewPCG(seed, 0))) })
		if t.Failed() {
			t.Fatalf("with the seed %d", seed)
		}
	}
}

func roam(t *testing.T, random *rand.Rand) {
	nodes, stream := threeNodes(t), map[string]checkpoint.Written{}
	end := func() {} // of the last connection, when that is seen late
	down, back := "", 0
	at, known := uint64(0), uint64(0)
	for move := range 200 {
		if down != "" && move >= back {
			nodes.Restart(down, newStore(t, checkpoint.Options{}), stream)
			down = ""
		}
		node := slices.Sorted(maps.Keys(nodes))[random.IntN(len(nodes))]
		h := open(t, nodes[node], tab)
		if p, ok := h.Take(engineOf(1)); move > 0 && (!ok || p.After < known || p.After > at) {
			t.Fatalf("move %d: it goes on from %d, %v; it was at %d, and %d was known", move, p.After, ok, at, known)
		}
		nodes.Tell(node)
		end()
		end = func() {}
		for range 1 + random.IntN(3) {
			at += 100
			set(h, engineOf(1), at)
			time.Sleep(5 * time.Second)
			for name := range nodes {
				if all := nodes.Write(name); len(all) > 0 {
					stream[name] = all // there is one key
				}
			}
		}
		known = at
		at += 50
		set(h, engineOf(1), at)
		switch way := random.IntN(4); {
		case way == 0 && down == "":
			delete(nodes, node)
			down, back = node, move+1+random.IntN(4)
		case way == 1:
			end = func() {
				h.Close()
				nodes.Tell(node)
			}
		default:
			h.Close()
			nodes.Tell(node)
		}
	}
}

func TestATabWhoseNodeWasKilledGoesOnFromWhatThatHadWritten(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	h := open(t, nodes["n1"], tab)
	set(h, engineOf(1), 100)
	nodes.Write("n1")
	set(h, engineOf(1), 150) // nobody hears of it any more
	h = open(t, nodes["n2"], tab)
	wantTaken(t, h, engineOf(1), 100)
	nodes.Tell("n2")
	set(h, engineOf(1), 300)
	h.Close()
	nodes.Tell("n2")
	wantTaken(t, open(t, nodes["n3"], tab), engineOf(1), 300)
}

// Node 3 hears node 1 and not node 2, to which the tab has gone: what node 1 forgets then was
// all that node 3 knew, and the tab began from now there.
func TestATabThatComesToANodeWhichDoesNotHearTheLastOneMissesNothing(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(nodes checkpoint.Nodes, h *checkpoint.Holder){
		"its end was seen": func(nodes checkpoint.Nodes, h *checkpoint.Holder) {
			h.Close()
			nodes.Tell("n1")
		},
		"its end is seen late": func(checkpoint.Nodes, *checkpoint.Holder) {},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := threeNodes(t)
			first := open(t, nodes["n1"], tab)
			set(first, engineOf(1), 100)
			nodes.Write("n1")
			leave(nodes, first)

			heard := checkpoint.Nodes{"n1": nodes["n1"], "n2": nodes["n2"]}
			second := open(t, nodes["n2"], tab)
			wantTaken(t, second, engineOf(1), 100)
			heard.Tell("n2")
			set(second, engineOf(1), 200)
			heard.Write("n2")
			first.Close()
			nodes.Write("n1")
			nodes.Tell("n1")

			third := open(t, nodes["n3"], tab)
			wantTaken(t, third, engineOf(1), 100)
			nodes.Tell("n3")
			set(third, engineOf(1), 300)
			third.Close()
			nodes.Tell("n3")
			wantTaken(t, open(t, nodes["n1"], tab), engineOf(1), 300)
		})
	}
}

// The browser is quicker than the news that its last connection has ended.
func TestWhatAConnectionHasLeftCountsWhenItIsToldLateToo(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	first := open(t, nodes["n1"], tab)
	set(first, engineOf(1), 100)
	set(first, engineOf(2), 100)
	nodes.Write("n1")
	set(first, engineOf(1), 150)
	set(first, engineOf(2), 160)

	second := open(t, nodes["n2"], tab)
	wantTaken(t, second, engineOf(1), 100)
	first.Close()
	nodes.Tell("n1")
	wantTaken(t, second, engineOf(2), 160)
	set(second, engineOf(1), 200)
	set(second, engineOf(2), 200)
	nodes.Tell("n2")
	second.Close()
	nodes.Tell("n2")
	for i, node := range []string{"n1", "n3"} { // the first node has forgotten what it had
		h := open(t, nodes[node], tab)
		wantTaken(t, h, engineOf(1), uint64(200+i))
		nodes.Tell(node)
		set(h, engineOf(1), 201)
		h.Close()
		nodes.Tell(node)
	}
}

// Its first node was killed and tells nobody that the tab has gone.
func TestWhatATabHasEndedDoesNotComeBackFromWhereItWasBefore(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	set(open(t, nodes["n1"], tab), engineOf(1), 100)
	nodes.Write("n1")
	h := open(t, nodes["n2"], tab)
	wantTaken(t, h, engineOf(1), 100)
	set(h, engineOf(1), 200)
	nodes.Tell("n2")
	h.Set(map[string]checkpoint.Mark{engineOf(1): {}})
	h.Close()
	nodes.Tell("n2")
	wantTaken(t, open(t, nodes["n3"], tab), engineOf(1), 0)
}

func TestTwoTabsOfOneNameOnTwoNodesMissNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		slow := open(t, nodes["n1"], tab)
		set(slow, engineOf(1), 100)
		nodes.Write("n1")
		quick := open(t, nodes["n2"], tab)
		wantTaken(t, quick, engineOf(1), 100)
		nodes.Tell("n2")
		set(quick, engineOf(1), 500)
		nodes.Write("n2")
		time.Sleep(time.Minute)
		slow.Heard() // it was not the one that is on the second node
		set(slow, engineOf(1), 101)
		nodes.Write("n1")
		set(quick, engineOf(1), 600)
		slow.Close()
		nodes.Tell("n1")
		h := open(t, nodes["n3"], tab)
		if p, ok := h.Take(engineOf(1)); !ok || p.After > 101 {
			t.Errorf("it goes on from %d, %v, and was at 101", p.After, ok)
		}
	})
}

// Both are back on a third node, and the slower one must not go on from where the other is.
func TestTwoTabsOfOneNameThatComeToOneNodeMissNothing(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	slow, quick := open(t, nodes["n1"], tab), open(t, nodes["n2"], tab)
	set(slow, engineOf(1), 100)
	set(quick, engineOf(1), 300)
	nodes.Write("n1")
	nodes.Write("n2")
	h := open(t, nodes["n3"], tab)
	wantTaken(t, h, engineOf(1), 100)
	set(h, engineOf(1), 500)
	nodes.Tell("n3")
	wantTaken(t, open(t, nodes["n3"], tab), engineOf(1), 100)
}

// A node that stands still and goes on finds what its browser had sent before it left.
func TestLateInputMakesNoSecondTabOfOneThatIsElsewhere(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	left := open(t, nodes["n1"], tab)
	set(left, engineOf(1), 100)
	nodes.Write("n1")
	h := open(t, nodes["n2"], tab)
	wantTaken(t, h, engineOf(1), 100)
	set(h, engineOf(1), 900)
	nodes.Tell("n2")
	left.Heard()
	left.Close()
	nodes.Tell("n1")
	nodes.Write("n1")
	h.Close()
	nodes.Tell("n2")
	for _, node := range []string{"n1", "n3"} {
		h := open(t, nodes[node], tab)
		wantTaken(t, h, engineOf(1), 900)
		nodes.Tell(node)
		set(h, engineOf(1), 900)
		h.Close()
		nodes.Tell(node)
	}
}

// While the stream has no leader a SUB takes long, and what the browser had sent waits.
func TestInputThatWaitedBehindASubscriptionMakesNoSecondTab(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		left := open(t, nodes["n1"], tab)
		set(left, engineOf(1), 100)
		nodes.Write("n1")
		h := open(t, nodes["n2"], tab)
		wantTaken(t, h, engineOf(1), 100)
		nodes.Tell("n2")
		time.Sleep(10 * time.Second)
		set(left, engineOf(2), 100)
		left.Heard()
		left.Close()
		nodes.Tell("n1")
		set(h, engineOf(1), 900)
		h.Close()
		nodes.Tell("n2")
		wantTaken(t, open(t, nodes["n3"], tab), engineOf(1), 900)
	})
}

func TestWhatANodeHasMissedThatStoodStillIsNotForgotten(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	others := checkpoint.Nodes{"n2": nodes["n2"], "n3": nodes["n3"]}
	moves := func(hear checkpoint.Nodes, node string, from, to uint64) {
		t.Helper()
		h := open(t, nodes[node], tab)
		wantTaken(t, h, engineOf(1), from)
		hear.Tell(node)
		set(h, engineOf(1), to)
		h.Close()
		hear.Tell(node)
	}
	left := open(t, nodes["n1"], tab)
	set(left, engineOf(1), 100)
	nodes.Write("n1")
	moves(others, "n2", 100, 500)
	moves(others, "n3", 500, 900)
	left.Heard()
	left.Close()
	nodes.Tell("n1")
	moves(nodes, "n1", 100, 150) // it knows no better
	moves(nodes, "n2", 900, 950)
	nodes.Write("n3")
	moves(nodes, "n1", 950, 960)
	moves(nodes, "n3", 960, 970)
}

// So it is with what a node reads back from the stream when it has heard the others already.
func TestWhatIsHeardLateReplacesNothingNewer(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	var late []func()
	for _, at := range []uint64{0, 100} {
		h := open(t, nodes["n1"], tab)
		wantTaken(t, h, engineOf(1), at)
		set(h, engineOf(1), at+100)
		h.Close()
		late = append(late, nodes.Late("n1"))
	}
	late[1]()
	late[0]()
	wantTaken(t, open(t, nodes["n3"], tab), engineOf(1), 200)
}

func TestWhatAnotherNodeTellsChangesNoConnectionThatIsHere(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t)
	h := open(t, nodes["n1"], tab)
	set(h, engineOf(1), 100)
	other := open(t, nodes["n2"], tab)
	set(other, engineOf(1), 900)
	nodes.Write("n2")
	other.Close()
	nodes.Tell("n2")
	h.Close()
	nodes.Tell("n1")
	for _, node := range []string{"n1", "n3"} {
		if p, ok := open(t, nodes[node], tab).Take(engineOf(1)); !ok || p.After != 100 {
			t.Errorf("on %s it goes on from %d, %v", node, p.After, ok)
		}
	}
}

func TestTabsOfOtherNodesDriveOutNobody(t *testing.T) {
	t.Parallel()
	nodes := checkpoint.Nodes{"n1": newStore(t, checkpoint.Options{}), "n2": newStore(t, checkpoint.Options{MaxAwayPerUser: 3})}.Share()
	bob := open(t, nodes["n1"], key("bob", "1"))
	set(bob, engineOf(1), 7)
	nodes.Write("n1")
	for i := range 10 {
		set(open(t, nodes["n1"], key("alice", fmt.Sprint(i))), engineOf(1), 5)
		nodes.Write("n1")
	}
	if n := nodes["n2"].Stats().Keys; n != 4 {
		t.Errorf("%d keys, want bob's and three of alice", n)
	}
	wantTaken(t, open(t, nodes["n2"], key("bob", "1")), engineOf(1), 7)
}

func TestWhatIsOpenElsewhereIsKnownUntilItsNodeFallsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		set(open(t, nodes["n1"], tab), engineOf(1), 5)
		for range 10 { // nothing changes
			time.Sleep(checkpoint.DefaultOptions().RewriteEvery)
			nodes.Write("n1")
		}
		if n := nodes["n2"].Stats().Keys; n != 1 {
			t.Fatalf("%d keys", n)
		}
		time.Sleep(5 * time.Minute)
		if s := nodes["n2"].Stats(); s.Keys != 0 || s.Bytes != 0 {
			t.Errorf("%+v is left", s)
		}
	})
}
