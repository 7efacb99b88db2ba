//go:build scenario

package scenario

import "math/rand/v2"

// Clients still reach the isolated node.
var _ = faults.add("isolate", isolation("isolate ", (*world).drop))

// To the isolated node, its peers look as if they had stopped.
var _ = faults.add("reject", isolation("reject the routes of ", (*world).reject))

func isolation(action string, block func(w *world, from, to *node)) fault {
	return fault{needsCluster: true, lasting: true, begin: func(w *world, _ *rand.Rand, victim *node) func() {
		w.announce(action+victim.name, victim)
		for _, other := range w.others(victim) {
			block(w, victim, other)
			block(w, other, victim)
		}
		return w.repairNetwork
	}}
}
