package bench

import (
	"fmt"
	"io"
	"time"
)

// TracingReport is the CPU time per status with and without tracing.
type TracingReport struct {
	Row      Row
	Statuses int // number of statuses measured on each server
	// CPU time per status of Options.Before (0 if unset), with tracing off, and with 1 %
	// sampling.
	Before, Off, Sampled time.Duration
	ExportedBytes        int64
}

// Print writes the ratios and their targets as a Markdown table.
func (r TracingReport) Print(w io.Writer) error {
	fmt.Fprintf(w, "%s (%d statuses, %d KiB of spans exported)\n\n", r.Row, r.Statuses, r.ExportedBytes>>10)
	t := newTable(w, "comparison | µs CPU per status | ratio | target")
	row := func(name string, cost, base time.Duration, target float64) {
		t.row("%s | %.1f against %.1f | %.3f | %.2f", name, micros(cost), micros(base), float64(cost)/float64(base), target)
	}
	if r.Before > 0 {
		row("off against before", r.Off, r.Before, 1.02)
	}
	row("1 % sampling against off", r.Sampled, r.Off, 1.05)
	return t.Flush()
}
