//go:build scenario

package scenario

import (
	"math/rand/v2"
	"syscall"
	"time"
)

// stopLimit is how long a supervisor waits after SIGTERM.
const stopLimit = 30 * time.Second

var _ = faults.add("stop", fault{begin: func(w *world, _ *rand.Rand, victim *node) func() {
	w.announce("stop "+victim.name, victim)
	w.signal(victim, syscall.SIGTERM)
	select {
	case err := <-victim.exited:
		if err != nil {
			w.t.Errorf("%s has not stopped cleanly: %v", victim, err)
		}
	case <-time.After(stopLimit):
		w.t.Fatalf("%s has not stopped within %v", victim, stopLimit)
	}
	return func() { w.start(victim) }
}})
