package runexec

import (
	"context"
	"fmt"

	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// awaitRun calls done with the run and each later version of it, until done returns true. It
// returns an error once the run has ended or another attempt has taken over.
func awaitRun(ctx context.Context, client apiclient.Client, run status.Run, done func(status.Run) bool) error {
	for attempt := run.Attempt; run.Attempt == attempt; {
		finished := done(run)
		if run.State.Ended() {
			return fmt.Errorf("run %q has ended as %s", run.ID, run.State)
		}
		if finished {
			return nil
		}
		var err error
		run, err = client.AwaitChange(ctx, run.ID, run.Rev)
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("attempt %d of run %q has replaced this one", run.Attempt, run.ID)
}
