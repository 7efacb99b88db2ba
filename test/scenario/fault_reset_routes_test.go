//go:build scenario

package scenario

import (
	"math/rand/v2"
	"time"
)

// The routes between two nodes are reset, and can connect again soon afterwards.
var _ = faults.add("reset routes", fault{needsCluster: true, begin: func(w *world, random *rand.Rand, victim *node) func() {
	other := pick(random, w.others(victim))
	w.announce("reset the routes between "+victim.name+" and "+other.name, victim, other)
	w.nft(victim, "add rule ip faults input ip saddr "+other.routeIP+" ip protocol tcp reject with tcp reset")
	w.sleep(between(random, 200*time.Millisecond, 2*time.Second))
	w.repairNetwork()
	return func() {}
}})
