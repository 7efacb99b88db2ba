//go:build scenario

package scenario

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// fault breaks a node, or its links to the others. One lasts at a time, because three nodes
// tolerate only one failure.
type fault struct {
	needsCluster bool
	lasting      bool // in a cluster, it may last for over a minute
	// begin runs in the test's goroutine. It calls world.announce before it breaks anything.
	begin func(w *world, random *rand.Rand, victim *node) (repair func())
}

var faults = registry[fault]{}

func (w *world) breakNodes() {
	for i, planned := range w.plan.faults {
		random := w.plan.random("fault", i)
		w.sleep(between(random, 2*time.Second, 5*time.Second))
		repair := faults[planned.name].begin(w, random, w.chooseVictim(random))
		w.setLongFault(planned.duration > recoveryLimit)
		w.sleep(planned.duration)
		w.setLongFault(false)
		w.noteNodeFault("repair it")
		repair()
		w.awaitReady()
		w.sleep(2 * time.Second) // for the requests that have waited
		w.mu.Lock()
		w.victims = nil
		w.mu.Unlock()
	}
}

// chooseVictim returns any node, or more often the leader of a stream.
func (w *world) chooseVictim(random *rand.Rand) *node {
	victim := pick(random, w.nodes)
	if !w.plan.cluster {
		return victim
	}
	leaders := w.leaders()
	w.log(faultEvent, "leaders: %v", leaders)
	streams := slices.Sorted(maps.Keys(leaders))
	// Delivery and access depend most on these.
	stream := pick(random, []string{"STATUS", "STATUS", "KV_revocations", "KV_revocations", "KV_directory", pick(random, streams), ""})
	if leader := leaders[stream]; leader != nil {
		return leader
	}
	return victim
}

// announce notes that a fault begins.
func (w *world) announce(text string, victims ...*node) {
	w.noteNodeFault(text)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.victims = victims
	w.releaseWithoutCheckpointLocked()
}

func (w *world) noteNodeFault(text string) {
	w.log(faultEvent, "FAULT: %s", text)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodeFaults = append(w.nodeFaults, w.now())
}

func (w *world) isVictim(n *node) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.victims, n)
}

// setLongFault pauses the connection faults. Each would give its client another minute to recover.
func (w *world) setLongFault(lasts bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.inLongFault = lasts
}
