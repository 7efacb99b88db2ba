package runop

import "github.com/statuswire/statuswire/status"

// ShownAttempt returns the current attempt as users see it. A job's Attempt also grows after a wait,
// so only its retries count.
func ShownAttempt(run status.Run) int {
	if run.Job {
		return run.Retries + 1
	}
	return int(max(run.Attempt, 1))
}
