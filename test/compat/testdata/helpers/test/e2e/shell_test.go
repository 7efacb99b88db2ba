package e2e

import (
	"encoding/json"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// awaitRun returns the run once it is in the state. The released one keeps starting processes for
// two minutes after the run has reached another final state.
func (r *shellRig) awaitRun(t *testing.T, id string, state status.RunState) (run status.Run) {
	t.Helper()
	testkit.Eventually(t, "run "+id+" is "+string(state), func() bool {
		run = status.Run{}
		_ = json.Unmarshal([]byte(r.command(t, "", "run", "show", "c1", id, "--json").out), &run) // the run may not exist yet
		return run.State == state || run.State == status.RunCompleted || run.State == status.RunCancelled
	})
	if run.State != state {
		t.Fatalf("run %s is %s, want %s", id, run.State, state)
	}
	return run
}
