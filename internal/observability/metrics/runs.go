package metrics

import "github.com/statuswire/statuswire/status"

// RunStats mirrors runs.Stats.
type RunStats struct {
	Open             int
	Bytes            int64
	Limit            int64
	Refused, Evicted uint64
	Started          uint64
	Ended            map[status.RunState]uint64
}

func (to emitter) runs(s RunStats) {
	to.gauge("statuswire_runs_open", "Runs that are running or waiting; 0 except on the leader of STATUS.").set(float64(s.Open))
	to.gauge("statuswire_runs_bytes", "Size of all runs, at most runs.storage; 0 except on the leader of STATUS.").set(float64(s.Bytes))
	to.gauge("statuswire_runs_bytes_limit", "The setting runs.storage.").set(float64(s.Limit))
	to.counter("statuswire_runs_storage_refusals_total", "Starts, deltas and questions that were refused for lack of run storage.").set(float64(s.Refused))
	to.counter("statuswire_runs_evicted_total", "Ended runs that were deleted early for lack of run storage.").set(float64(s.Evicted))
	to.counter("statuswire_runs_started_total", "Started runs.").set(float64(s.Started))
	for _, state := range []status.RunState{status.RunCompleted, status.RunFailed, status.RunCancelled, status.RunTimedOut} {
		to.counter("statuswire_runs_ended_total", "Ended runs, by final state.", "state").set(float64(s.Ended[state]), string(state))
	}
}
