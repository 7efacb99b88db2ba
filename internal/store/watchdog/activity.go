package watchdog

import (
	"runtime/metrics"
	"time"
)

// Activity is what the process is doing at one moment, apart from the goroutine that asks.
type Activity struct {
	Computing bool          // a goroutine is running, or waits for a CPU
	Syscalls  uint64        // goroutines in a system call
	CPU       time.Duration // used so far; 0 if unknown
}

// The scheduler's counts are approximate, and a thread that looks for work counts as running. So a
// sample is a burst of reads, in which several in a row must agree that nothing is computing.
const (
	readsPerSample = 200
	agreeingReads  = 10
)

// SampleActivity returns the Activity of this process.
func SampleActivity() Activity {
	counts := []metrics.Sample{
		{Name: "/sched/goroutines/running:goroutines"},
		{Name: "/sched/goroutines/runnable:goroutines"},
		{Name: "/sched/goroutines/not-in-go:goroutines"},
	}
	a := Activity{CPU: processCPU()}
	var quiet int
	var syscalls uint64
	for range readsPerSample {
		metrics.Read(counts)
		a.Syscalls = counts[2].Value.Uint64()
		if counts[0].Value.Uint64()+counts[1].Value.Uint64() > 1 {
			quiet = 0
			syscalls = 0
			continue
		}
		quiet++
		syscalls = max(syscalls, a.Syscalls)
		if quiet == agreeingReads {
			a.Syscalls = syscalls
			return a
		}
	}
	a.Computing = true
	return a
}
