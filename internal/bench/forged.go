package bench

import (
	"cmp"
	"fmt"
	"io"
	"time"
)

// JunkOptions configure RunJunk, the forged-token benchmark.
type JunkOptions struct {
	// Statuswire is the path of the binary to measure.
	Statuswire string
	// Logins is the number of logins per kind and round, and AtOnce the number of concurrent ones.
	Logins, AtOnce int
	// Rounds is the number of measurements of each kind of login.
	Rounds int
	// Log receives progress and the server's log. Nil discards them.
	Log io.Writer
}

// DefaultJunkOptions returns options for a run of about half a minute.
func DefaultJunkOptions() JunkOptions { return JunkOptions{Logins: 2000, AtOnce: 8, Rounds: 4} }

// Validate reports the first option that is missing or out of range.
func (o JunkOptions) Validate() error {
	return cmp.Or(
		requireStatuswire(o.Statuswire != ""),
		checkRange(o.Logins, "logins", 1, 100_000),
		checkRange(o.AtOnce, "concurrent logins", 1, 100),
		checkRounds(o.Rounds))
}

// JunkReport is the result of RunJunk.
type JunkReport struct {
	Options JunkOptions
	Kinds   []JunkRow
}

// JunkRow holds the results for one kind of login.
type JunkRow struct {
	Kind   string
	Rounds []JunkTurn
}

// JunkTurn is the result for one kind of login in one round.
type JunkTurn struct {
	PerLogin time.Duration // user and system CPU time of the server
	Rate     float64       // logins per second
	Others   float64       // share of the machine's CPU time that was unavailable to the benchmark, 0 to 1
}

// Print writes the report as a Markdown table.
func (r JunkReport) Print(w io.Writer) error {
	fmt.Fprintf(w, "%d logins of each kind, %d concurrent (%d rounds)\n\n", r.Options.Logins, r.Options.AtOnce, r.Options.Rounds)
	t := newTable(w, "login | ms CPU each | × valid | logins/s | others")
	cpuMillis := func(m JunkTurn) float64 { return millis(m.PerLogin) }
	for _, row := range r.Kinds {
		t.row("%s | %s | %s | %.0f | %.0f %%", row.Kind, spreadOf(row.Rounds, cpuMillis).format(3), ratiosOf(row.Rounds, r.Kinds[0].Rounds, cpuMillis).format(2),
			medianOf(row.Rounds, func(m JunkTurn) float64 { return m.Rate }), medianOf(row.Rounds, func(m JunkTurn) float64 { return 100 * m.Others }))
	}
	return t.Flush()
}
