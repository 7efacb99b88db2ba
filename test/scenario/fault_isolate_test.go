//go:build scenario

package scenario

import "math/rand/v2"

// Clients still reach the isolated node.
var _ = faults.add("isolate", fault{needsCluster: true, lasting: true, begin: func(w *world, _ *rand.Rand, victim *node) func() {
	w.announce("isolate "+victim.name, victim)
	for _, other := range w.others(victim) {
		w.drop(victim, other)
		w.drop(other, victim)
	}
	from := w.now()
	return func() {
		w.mu.Lock()
		w.isolations = append(w.isolations, [2]moment{from, w.now()})
		w.mu.Unlock()
		w.repairNetwork()
	}
}})
