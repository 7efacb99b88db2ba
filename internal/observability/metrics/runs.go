package metrics

import "github.com/statuswire/statuswire/status"

// RunStats are those of runs.Stats.
type RunStats struct {
	Open             int
	Bytes            int64
	Limit            int64
	Refused, Evicted uint64
	Started          uint64
	Ended            map[status.RunState]uint64
}

func (f *figures) runs(to emit, s RunStats) {
	to.figure(f.runsOpen, float64(s.Open))
	to.figure(f.runBytes, float64(s.Bytes))
	to.figure(f.runBytesLimit, float64(s.Limit))
	to.figure(f.runsRefused, float64(s.Refused))
	to.figure(f.runsEvicted, float64(s.Evicted))
	to.figure(f.runsStarted, float64(s.Started))
	for _, state := range []status.RunState{status.RunCompleted, status.RunFailed, status.RunCancelled, status.RunTimedOut} {
		to.figure(f.runsEnded, float64(s.Ended[state]), string(state))
	}
}
