package fence

import (
	"sync/atomic"
	"time"
)

// StallThreshold is the minimum time between two checks that counts as a process stall.
const StallThreshold = 3 * time.Second

// StallDetector notices that the process did not run for a while. Call Check on a timer, and also
// before serving a request, which can arrive before the next tick. Safe for concurrent use.
type StallDetector struct {
	start      time.Time
	resolution time.Duration
	last       atomic.Int64 // time of the last recorded check, relative to start
}

// NewStallDetector returns a detector that records at most one check per resolution, so that
// checks on a hot path only read.
func NewStallDetector(resolution time.Duration) *StallDetector {
	return &StallDetector{start: time.Now(), resolution: resolution}
}

// Reset sets the time of the last check.
func (d *StallDetector) Reset(at time.Time) { d.last.Store(int64(at.Sub(d.start))) }

// Check returns the time of the previous recorded check, and whether the process has stalled
// since. Each stall is reported to one caller.
func (d *StallDetector) Check() (previous time.Time, stalled bool) {
	now := time.Since(d.start)
	last := time.Duration(d.last.Load())
	recorded := now-last >= d.resolution && d.last.CompareAndSwap(int64(last), int64(now))
	return d.start.Add(last), recorded && now-last >= StallThreshold
}
