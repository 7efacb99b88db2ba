package bench

import (
	"fmt"
	"io"
	"text/tabwriter"
)

// PublishRow is one comparison of ways to publish. Ratios are to the first server.
type PublishRow struct {
	Row     Row
	Servers []string
}

// PublishRows are the comparisons of HTTP publishing. No sockets are opened: Row.Sockets only
// gives each conversation a member.
func PublishRows() []PublishRow {
	return []PublishRow{
		{Row{Name: "single", Sockets: 100, Subjects: 100, Rate: 2000}, []string{Centrifugo, HTTP}},
		{Row{Name: "stream", Sockets: 1, Subjects: 1, Rate: 5000}, []string{Statuswire, NDJSON}},
	}
}

// PrintPublish writes the report of RunPublish as a Markdown table.
func (r Report) PrintPublish(w io.Writer) error {
	fmt.Fprintf(w, "%s: %d statuses/s to %d conversations (%d rounds of %v)\n\n", r.Row.Name, r.Row.Rate, r.Row.Subjects, r.Rounds, r.Duration)
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	fmt.Fprintf(t, "| server\t| µs CPU per status\t| × %s\t| statuses/s\t| others\t|\n", r.Servers[0].Name)
	fmt.Fprintln(t, "|---\t|---\t|---\t|---\t|---\t|")
	for _, s := range r.Servers {
		of := func(figure func(Measurement) float64) spread { return spreadOf(figuresOf(s.Rounds, figure)) }
		cost := of(func(m Measurement) float64 { return micros(m.PerDelivery) })
		ratio, least, most := r.Ratios(s)
		fmt.Fprintf(t, "| %s\t| %.1f (%.1f-%.1f)\t| %.2f (%.2f-%.2f)\t| %.0f\t| %.0f %%\t|\n", s.Name, cost.median, cost.min, cost.max, ratio, least, most,
			of(func(m Measurement) float64 { return m.Rate }).median, of(func(m Measurement) float64 { return 100 * (m.Others + m.Stolen) }).median)
	}
	return t.Flush()
}
