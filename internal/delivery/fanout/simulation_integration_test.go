//go:build integration

package fanout_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestSimulationDeliversExactlyOnceInOrder(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	for seed := range testkit.Seeds(400) {
		random := rand.New(rand.NewPCG(seed, 1))
		program := make([]byte, 2*(20+random.IntN(200)))
		for i := range program {
			program[i] = byte(random.Uint32())
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runSimulation(t, r.live, program) })
	}
}
