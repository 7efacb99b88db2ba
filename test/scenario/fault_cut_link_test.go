//go:build scenario

package scenario

import "math/rand/v2"

var _ = faults.add("cut a link", fault{needsCluster: true, lasting: true, begin: func(w *world, random *rand.Rand, victim *node) func() {
	others := w.others(victim)
	edge := others[len(others)-1] // unless that is the victim
	other := pick(random, append(others, edge))
	ends := shuffled(random, []*node{victim, other})
	from := ends[0]
	to := ends[1]
	if random.IntN(2) == 0 {
		w.announce("cut the link from "+from.name+" to "+to.name, ends...)
	} else {
		w.announce("cut the link between "+from.name+" and "+to.name, ends...)
		w.drop(to, from)
	}
	w.drop(from, to)
	return w.repairNetwork
}})
