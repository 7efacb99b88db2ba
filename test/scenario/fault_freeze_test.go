//go:build scenario

package scenario

import (
	"math/rand/v2"
	"syscall"
)

var _ = faults.add("freeze", fault{lasting: true, begin: func(w *world, _ *rand.Rand, victim *node) func() {
	w.announce("freeze "+victim.name, victim)
	w.signal(victim, syscall.SIGSTOP)
	return func() { w.signal(victim, syscall.SIGCONT) }
}})
