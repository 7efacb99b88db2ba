package state_test

import (
	"errors"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

func TestDecideHandlesEveryWritingOperation(t *testing.T) {
	t.Parallel()
	supported := func(op string) bool {
		_, err := state.Decide(state.Record{Run: status.Run{Rev: 1}}, state.Request{RunRequest: status.RunRequest{Op: op}}, state.Facts{})
		return !errors.Is(err, status.ErrUnavailable)
	}
	for _, op := range runop.All {
		if op.Effect == runop.Writes && op.Name != runop.Start && !supported(op.Name) {
			t.Errorf("decide has no case for %s", op.Name)
		}
	}
	if supported("pause") {
		t.Error("an unknown operation was accepted")
	}
}
