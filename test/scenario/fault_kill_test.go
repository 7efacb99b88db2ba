//go:build scenario

package scenario

import (
	"math/rand/v2"
	"syscall"
)

var _ = faults.add("kill", fault{begin: func(w *world, _ *rand.Rand, victim *node) func() {
	w.announce("kill "+victim.name, victim)
	w.signal(victim, syscall.SIGKILL)
	<-victim.exited
	return func() { w.start(victim) }
}})
