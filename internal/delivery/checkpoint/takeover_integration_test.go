//go:build integration

package checkpoint_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A tab that lives for days has many predecessors, whose closes are noticed immediately, late
// or never.
func TestRoamingWithNodeCrashesLimitsDuplicates(t *testing.T) {
	for seed := range testkit.Seeds(30) {
		synctest.Test(t, func(t *testing.T) { simulateRoaming(t, rand.New(rand.NewPCG(seed, 0))) })
		if t.Failed() {
			t.Fatalf("failed with seed %d", seed)
		}
	}
}

func simulateRoaming(t *testing.T, random *rand.Rand) {
	nodes, stream := threeNodes(t), map[string]checkpoint.WrittenRecords{}
	closePrevious := func() {} // closes the previous connection, if that is delayed
	downNode, restartAtMove := "", 0
	seq, written := uint64(0), uint64(0)
	for move := range 200 {
		if downNode != "" && move >= restartAtMove {
			nodes.Restart(downNode, newStore(t, checkpoint.Options{}), stream)
			downNode = ""
		}
		node := slices.Sorted(maps.Keys(nodes))[random.IntN(len(nodes))]
		h := mustOpen(t, nodes[node], tabKey)
		if p, ok := h.Take(engineSubject(1)); move > 0 && (!ok || p.Place.After < written || p.Place.After > seq) {
			t.Fatalf("move %d: resumes from %d, %v; last position was %d, last written %d", move, p.Place.After, ok, seq, written)
		}
		nodes.Broadcast(node)
		closePrevious()
		closePrevious = func() {}
		for range 1 + random.IntN(3) {
			seq += 100
			setSequence(h, engineSubject(1), seq)
			time.Sleep(5 * time.Second)
			for name := range nodes {
				if all := nodes.Write(name); len(all) > 0 {
					stream[name] = all // there is only one key
				}
			}
		}
		written = seq
		seq += 50
		setSequence(h, engineSubject(1), seq)
		switch scenario := random.IntN(4); {
		case scenario == 0 && downNode == "":
			delete(nodes, node)
			downNode, restartAtMove = node, move+1+random.IntN(4)
		case scenario == 1:
			closePrevious = func() {
				h.Close()
				nodes.Broadcast(node)
			}
		default:
			h.Close()
			nodes.Broadcast(node)
		}
	}
}
