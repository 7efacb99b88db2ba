package bench

import (
	"fmt"
	"io"
	"time"
)

// RunsOptions configure RunRuns. All but Before and Log are required.
type RunsOptions struct {
	Statuswire string        // path of the binary
	Before     string        // path of an older binary, to compare plain statuses
	Rate       int           // statuses per second
	Duration   time.Duration // length of each measurement; a short run lasts for one
	Rounds     int
	Cancels    int           // number of cancel requests to time
	OpenRuns   int           // number of open runs during the idle measurement
	Idle       time.Duration // how long the idle server is measured
	Log        io.Writer     // receives the server logs
}

// The workloads in RunsReport.Statuses, in addition to Before.
const (
	plainStatus = "plain"
	shortDelta  = "delta"
	longDelta   = "delta, 10 × the length"
)

// RunsReport is the result of RunRuns.
type RunsReport struct {
	Statuses             Report        // CPU time per status; plain statuses come first
	CancelP50, CancelP99 time.Duration // from the user's HTTP request to the worker's context
	OpenRuns             int
	IdleCores            float64 // 1 is a whole core
}

// Print writes two Markdown tables: the CPU time per status, and each result with its target.
func (r RunsReport) Print(w io.Writer) error {
	if err := r.Statuses.PrintPublish(w); err != nil {
		return err
	}
	fmt.Fprintln(w)
	t := newTable(w, "measure | result | target")
	for _, s := range r.Statuses.Servers[1:] {
		ratio := r.Statuses.cpuRatio(s).median
		if s.Name == Before {
			t.row("plain ÷ before | %.2f | 1.03", 1/ratio)
		} else {
			t.row("%s ÷ plain | %.2f | 1.3", s.Name, ratio)
		}
	}
	t.row("cancel to worker, p99 (p50) | %.1f ms (%.1f) | 100 ms", millis(r.CancelP99), millis(r.CancelP50))
	t.row("idle CPU, %d open runs | %.2f %% of a core | 2 %%", r.OpenRuns, 100*r.IdleCores)
	return t.Flush()
}
