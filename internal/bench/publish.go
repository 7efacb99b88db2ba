package bench

import (
	"fmt"
	"io"
)

// PublishRow is a publishing workload and the servers to compare on it. Ratios are relative to
// the first server.
type PublishRow struct {
	Row     Row
	Servers []string
}

// PublishRows returns the workloads of the publishing benchmark. No sockets are opened:
// Row.Sockets only gives each conversation a member.
func PublishRows() []PublishRow {
	return []PublishRow{
		{Row{Name: "single", Sockets: 100, Subjects: 100, Rate: 2000}, []string{Centrifugo, HTTP}},
		{Row{Name: "stream", Sockets: 1, Subjects: 1, Rate: 5000}, []string{Statuswire, NDJSON}},
		{Row{Name: "external", Sockets: 100, Subjects: 100, Rate: 1000}, []string{Statuswire, externalNATS}},
		{Row{Name: "external-busy", Sockets: 100, Subjects: 100, Rate: 10_000}, []string{Statuswire, externalNATS}},
	}
}

// PrintPublish writes the report of RunPublish as a Markdown table.
func (r Report) PrintPublish(w io.Writer) error {
	fmt.Fprintf(w, "%s: %d statuses/s to %d conversations (%d rounds of %v)\n\n", r.Row.Name, r.Row.Rate, r.Row.Subjects, r.Rounds, r.Duration)
	t := newTable(w, "server | µs CPU per status | × "+r.Servers[0].Name+" | statuses/s | others")
	for _, s := range r.Servers {
		t.row("%s | %s | %s | %.0f | %.0f %%", s.Name, spreadOf(s.Rounds, Measurement.cpuMicros).format(1), r.cpuRatio(s).format(2),
			medianOf(s.Rounds, Measurement.rate), medianOf(s.Rounds, Measurement.othersPercent))
	}
	return t.Flush()
}
