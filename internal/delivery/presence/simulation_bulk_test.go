//go:build bulk

package presence_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestClusterConvergesAfterRandomFaults(t *testing.T) {
	t.Parallel()
	for seed := range testkit.Seeds(80) {
		w := newSimulation(t, seed, 1+int(seed%4))
		w.lossy = seed%2 == 1
		for range 100 {
			w.randomAction()
			w.run(time.Duration(w.r.Int64N(int64(2 * time.Second))))
		}
		clear(w.partitioned)
		w.lossy = false
		for _, name := range w.names() {
			if !w.nodes[name].up {
				w.boot(name)
			}
		}
		w.run(10 * time.Second)
		for _, h := range w.nodes {
			if h.watch == nil {
				h.subscribe()
			}
		}
		w.run(6 * time.Minute)
		w.check(checkNonEmptyOnly)
		for i := range 4 {
			w.join(w.nodes["n1"], status.ConversationID(fmt.Sprintf("c%d", i)), "u0", 9)
		}
		w.run(time.Minute)
		w.check(checkAllWatchers)
		if t.Failed() {
			return
		}

		for _, h := range w.nodes { // no state may remain after all connections have left
			for c := range h.conns {
				w.leave(h, c)
			}
		}
		w.run(6 * time.Minute)
		w.check(checkAllWatchers)
		for name, h := range w.nodes {
			if n := h.Size(); n != 0 {
				t.Fatalf("seed %d: %s has %d items left, want 0", seed, name, n)
			}
		}
	}
}
