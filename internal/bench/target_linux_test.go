//go:build bench

package bench

import (
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRunRoundsRotatesTargetsAfterWarmUp(t *testing.T) {
	targets := []*target{newTarget("a", nil, Row{}), newTarget("b", nil, Row{})}
	got := ""
	testkit.Must(t, runRounds(targets, warmUpRound, 2, func(target *target, round int) error {
		got += fmt.Sprintf("%s%d ", target, round)
		return nil
	}))
	if want := "a-1 b-1 a0 b0 b1 a1 "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
