package bench

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// RunsOptions configure RunRuns. All but Before and Log are required.
type RunsOptions struct {
	Statuswire string        // path of the binary
	Before     string        // path of an older binary, to compare plain statuses
	Rate       int           // statuses per second
	Duration   time.Duration // of each turn; a short run lasts one turn
	Rounds     int
	Cancels    int           // how many are timed
	OpenRuns   int           // while idle
	Idle       time.Duration // how long the idle server is measured
	Log        io.Writer     // takes the server logs
}

// Workloads of RunsReport.Statuses, beside Before.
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

// Print writes the figures, then each result beside its target, as Markdown tables.
func (r RunsReport) Print(w io.Writer) error {
	if err := r.Statuses.PrintPublish(w); err != nil {
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	fmt.Fprint(t, "\n| measure\t| result\t| target\t|\n|---\t|---\t|---\t|\n")
	for _, s := range r.Statuses.Servers[1:] {
		if ratio, _, _ := r.Statuses.Ratios(s); s.Name == Before {
			fmt.Fprintf(t, "| plain ÷ before\t| %.2f\t| 1.03\t|\n", 1/ratio)
		} else {
			fmt.Fprintf(t, "| %s ÷ plain\t| %.2f\t| 1.3\t|\n", s.Name, ratio)
		}
	}
	fmt.Fprintf(t, "| cancel to worker, p99 (p50)\t| %.1f ms (%.1f)\t| 100 ms\t|\n", micros(r.CancelP99)/1000, micros(r.CancelP50)/1000)
	fmt.Fprintf(t, "| idle CPU, %d open runs\t| %.2f %% of a core\t| 2 %%\t|\n", r.OpenRuns, 100*r.IdleCores)
	return t.Flush()
}
