package bench

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// consoleTarget is the median up to which a list counts as responsive.
const consoleTarget = 200 * time.Millisecond

// ConsoleOptions are the settings of one run of RunConsole.
type ConsoleOptions struct {
	// Statuswire is the path of the binary that is measured.
	Statuswire string
	// Each of the Sessions has its own user. The users own the Conversations in turn.
	Conversations, Sessions int
	// Rounds is how often each request is sent.
	Rounds int
	// Log takes the server's log. Nil discards it.
	Log io.Writer
}

// Validate says what is missing or out of range.
func (o ConsoleOptions) Validate() error {
	switch {
	case o.Statuswire == "":
		return errors.New("no binary to measure: build it with `make build`")
	case o.Sessions < 2 || o.Sessions > 20_000:
		return fmt.Errorf("%d sessions: use 2 to 20000", o.Sessions)
	case o.Conversations < o.Sessions || o.Conversations > 1_000_000:
		return fmt.Errorf("%d conversations: use at most 1000000, and at least one for each of the %d sessions", o.Conversations, o.Sessions)
	case o.Rounds < 1:
		return fmt.Errorf("%d rounds: use at least 1", o.Rounds)
	}
	return nil
}

// ConsoleReport is what a run of RunConsole has found.
type ConsoleReport struct {
	Options ConsoleOptions
	Rows    []ConsoleRow
}

// ConsoleRow has the response times of one request.
type ConsoleRow struct {
	Name            string
	Items           int // in the reply's list
	Median, Slowest time.Duration
}

// Print writes the report as a Markdown table.
func (r ConsoleReport) Print(w io.Writer) error {
	fmt.Fprintf(w, "%d conversations, %d sessions, pages of 50, %d rounds; target: a median of at most %v\n\n",
		r.Options.Conversations, r.Options.Sessions, r.Options.Rounds, consoleTarget)
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	fmt.Fprintln(t, "| request\t| items\t| median ms\t| slowest ms\t| target met\t|")
	fmt.Fprintln(t, "|---\t|---\t|---\t|---\t|---\t|")
	for _, row := range r.Rows {
		fmt.Fprintf(t, "| %s\t| %d\t| %.1f\t| %.1f\t| %t\t|\n", row.Name, row.Items, micros(row.Median)/1000, micros(row.Slowest)/1000, row.Median <= consoleTarget)
	}
	return t.Flush()
}
