package bench

import (
	"fmt"
	"io"
	"time"
)

// TracingReport is the CPU time per status with and without tracing.
type TracingReport struct {
	Row      Row
	Statuses int // measured on each server
	// Before is 0 without Options.Before. Sampled is with 1 % of the statuses traced.
	Before, Off, Sampled time.Duration
	ExportedBytes        int64
}

// Print writes the ratios and their targets as a Markdown table.
func (r TracingReport) Print(w io.Writer) error {
	table := "| comparison | µs CPU per status | ratio | target |\n|---|---|---|---|\n"
	row := func(name string, cost, base time.Duration, target float64) {
		table += fmt.Sprintf("| %s | %.1f against %.1f | %.3f | %.2f |\n", name, micros(cost), micros(base), float64(cost)/float64(base), target)
	}
	if r.Before > 0 {
		row("off against before", r.Off, r.Before, 1.02)
	}
	row("1 % sampling against off", r.Sampled, r.Off, 1.05)
	_, err := fmt.Fprintf(w, "%s (%d statuses, %d KiB of spans exported)\n\n%s", r.Row, r.Statuses, r.ExportedBytes>>10, table)
	return err
}
