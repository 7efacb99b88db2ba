package bench

import (
	"cmp"
	"fmt"
	"io"
	"time"
)

// consoleTarget is the median up to which a list counts as responsive.
const consoleTarget = 200 * time.Millisecond

// consoleViewTarget is the median within which a view must load.
const consoleViewTarget = time.Second

// ConsoleOptions configure RunConsole.
type ConsoleOptions struct {
	// Statuswire is the path of the binary to measure.
	Statuswire string
	// Each of the Sessions has its own user. The Conversations are divided evenly among them.
	Conversations, Sessions int
	// Runs is the number of open runs, each in its own conversation. Every tenth has a question.
	Runs int
	// Browser is the path of test/page/chromium.mjs. If it is empty, no view is loaded.
	Browser string
	// Rounds is how often each request is sent and each view loaded.
	Rounds int
	// Log receives the server's log. Nil discards it.
	Log io.Writer
}

// Validate reports the first option that is missing or out of range.
func (o ConsoleOptions) Validate() error {
	return cmp.Or(
		requireStatuswire(o.Statuswire != ""),
		checkRange(o.Sessions, "sessions", 2, 20_000),
		checkRange(o.Conversations, "conversations", o.Sessions, 1_000_000),
		checkRange(o.Runs, "runs", 0, o.Conversations),
		require(o.Rounds >= 1, "%d rounds: use at least 1", o.Rounds))
}

// ConsoleReport is the result of RunConsole.
type ConsoleReport struct {
	Options ConsoleOptions
	Rows    []ConsoleRow
	Views   []ConsoleRow
}

// ConsoleRow has the response times of one request or view.
type ConsoleRow struct {
	Name            string
	Items           int // length of the list in the reply
	Median, Slowest time.Duration
}

// Print writes the report as a Markdown table.
func (r ConsoleReport) Print(w io.Writer) error {
	fmt.Fprintf(w, "%d conversations, %d sessions, %d open runs, pages of 50, %d rounds; target: a median of at most %v\n\n",
		r.Options.Conversations, r.Options.Sessions, r.Options.Runs, r.Options.Rounds, consoleTarget)
	if err := printConsoleRows(w, "request", r.Rows, consoleTarget); err != nil || len(r.Views) == 0 {
		return err
	}
	fmt.Fprintf(w, "\nPage loads in Chromium; target: a median of at most %v\n\n", consoleViewTarget)
	return printConsoleRows(w, "view", r.Views, consoleViewTarget)
}

func printConsoleRows(w io.Writer, heading string, rows []ConsoleRow, target time.Duration) error {
	t := newTable(w, heading+" | items | median ms | slowest ms | target met")
	for _, row := range rows {
		t.row("%s | %d | %.1f | %.1f | %t", row.Name, row.Items, millis(row.Median), millis(row.Slowest), row.Median <= target)
	}
	return t.Flush()
}
