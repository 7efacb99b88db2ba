package bench

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// maxUnacknowledged is how many statuses may be on their way to the stream.
const maxUnacknowledged = 4096

// ClusterOptions say how a cluster is measured beside one node.
type ClusterOptions struct {
	Statuswire  string        // the binary
	Nodes       int           // of the cluster; each holds the streams
	Rounds      int           // how often each is measured, in turn
	Rate        int           // statuses a second, of which each is alone on its way
	Duration    time.Duration // of each figure
	Outstanding []int         // how many statuses are on their way to the stream at a time
	Log         io.Writer     // what the servers log; default: nowhere
}

// DefaultCluster is what docs/reference/benchmarks.md shows.
func DefaultCluster() ClusterOptions {
	return ClusterOptions{Statuswire: "bin/statuswire", Nodes: 3, Rounds: 3, Rate: 200, Duration: 4 * time.Second, Outstanding: []int{1, 64, 512}}
}

// Validate reports every value that cannot be used.
func (o ClusterOptions) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if o.Nodes != 3 && o.Nodes != 5 {
		bad("%d nodes: use 3 or 5", o.Nodes)
	}
	if o.Rounds < 1 {
		bad("%d rounds: use at least 1", o.Rounds)
	}
	if o.Rate < 1 || o.Rate > 1000 {
		bad("%d statuses per second: use 1 to 1000, so that they are not batched", o.Rate)
	}
	if o.Duration < 100*time.Millisecond {
		bad("duration %v: use at least 100ms", o.Duration)
	}
	if len(o.Outstanding) == 0 {
		bad("no in-flight status counts given")
	}
	for _, n := range o.Outstanding {
		if n < 1 || n > maxUnacknowledged {
			bad("%d statuses in flight: use 1 to %d", n, maxUnacknowledged)
		}
	}
	return errors.Join(errs...)
}

// ClusterReport is what was found, of one node and of the cluster.
type ClusterReport struct {
	Options      ClusterOptions
	One, Cluster []ClusterRound
}

// ClusterRound is one round's figures.
type ClusterRound struct {
	// Same is from the publisher's call to a browser on the node that took the status,
	// Other to browsers on other nodes; the latter has none with one node.
	Same, Other Percentiles
	Rates       []float64 // acknowledged statuses a second, for each of Outstanding
}

// Percentiles are of the times that messages took; zero when there were none.
type Percentiles struct{ P50, P99 time.Duration }

// Print writes the medians over the rounds as a table of Markdown.
func (r ClusterReport) Print(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	fmt.Fprint(t, "| nodes\t| same node p50 / p99 ms\t| other nodes p50 / p99 ms\t")
	for _, n := range r.Options.Outstanding {
		fmt.Fprintf(t, "| acknowledged/s, %d in flight\t", n)
	}
	fmt.Fprint(t, "|\n|---\t|---\t|---\t")
	for range r.Options.Outstanding {
		fmt.Fprint(t, "|---\t")
	}
	fmt.Fprintln(t, "|")
	for _, row := range []struct {
		nodes  int
		rounds []ClusterRound
	}{{1, r.One}, {r.Options.Nodes, r.Cluster}} {
		median := func(of func(ClusterRound) float64) float64 { return spreadOf(figuresOf(row.rounds, of)).median }
		milliseconds := func(of func(ClusterRound) time.Duration) float64 {
			return median(func(c ClusterRound) float64 { return micros(of(c)) / 1000 })
		}
		fmt.Fprintf(t, "| %d\t| %.2f / %.2f\t", row.nodes,
			milliseconds(func(c ClusterRound) time.Duration { return c.Same.P50 }),
			milliseconds(func(c ClusterRound) time.Duration { return c.Same.P99 }))
		if row.nodes == 1 {
			fmt.Fprint(t, "| –\t")
		} else {
			fmt.Fprintf(t, "| %.2f / %.2f\t",
				milliseconds(func(c ClusterRound) time.Duration { return c.Other.P50 }),
				milliseconds(func(c ClusterRound) time.Duration { return c.Other.P99 }))
		}
		for i := range r.Options.Outstanding {
			fmt.Fprintf(t, "| %.0f\t", median(func(c ClusterRound) float64 { return c.Rates[i] }))
		}
		fmt.Fprintln(t, "|")
	}
	return t.Flush()
}
