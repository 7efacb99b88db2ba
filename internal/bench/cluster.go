package bench

import (
	"errors"
	"fmt"
	"io"
	"time"
)

// maxUnacknowledged is the most statuses that a publisher may have in flight.
const maxUnacknowledged = 4096

// ClusterOptions configure RunCluster.
type ClusterOptions struct {
	Statuswire  string        // path of the binary
	Nodes       int           // cluster size; every node holds a replica of the streams
	Rounds      int           // number of measurements of each setup
	Rate        int           // statuses per second while latency is measured
	Duration    time.Duration // length of each measurement
	Outstanding []int         // numbers of in-flight statuses at which throughput is measured
	Log         io.Writer     // receives the server logs; nil discards them
	// Before is the path of another binary. If it is set, a cluster of each binary is measured
	// instead, while it is healthy and after its leader is killed.
	Before string
}

// DefaultCluster returns the defaults of the cluster benchmark.
func DefaultCluster() ClusterOptions {
	return ClusterOptions{Statuswire: "bin/statuswire", Nodes: 3, Rounds: 3, Rate: 200, Duration: 4 * time.Second, Outstanding: []int{1, 64, 512}}
}

// Validate reports every option that is out of range.
func (o ClusterOptions) Validate() error {
	errs := []error{
		require(o.Nodes == 3 || o.Nodes == 5, "%d nodes: use 3 or 5", o.Nodes),
		require(o.Rounds >= 1, "%d rounds: use at least 1", o.Rounds),
		require(o.Rate >= 1 && o.Rate <= 1000, "%d statuses per second: use 1 to 1000, so that they are not batched", o.Rate),
		require(o.Duration >= 100*time.Millisecond, "duration %v: use at least 100ms", o.Duration),
		require(len(o.Outstanding) > 0, "no in-flight status counts given"),
	}
	for _, n := range o.Outstanding {
		errs = append(errs, checkRange(n, "statuses in flight", 1, maxUnacknowledged))
	}
	return errors.Join(errs...)
}

// ClusterReport holds the rounds of the single node and of the cluster.
type ClusterReport struct {
	Options      ClusterOptions
	One, Cluster []ClusterRound

	failovers [2][]failoverRound // of Before, and of Statuswire
}

type failoverRound struct {
	same, other Percentiles
	idleCores   float64
	stall       time.Duration
}

// ClusterRound is the result of one round.
type ClusterRound struct {
	// Same is the latency from the publish call to a client on the publisher's node, and Other to
	// clients on the other nodes. Other is zero for a single node.
	Same, Other Percentiles
	Rates       []float64 // acknowledged statuses per second, for each value of Outstanding
}

// Percentiles are latency percentiles. They are zero if there were no messages.
type Percentiles struct{ P50, P99 time.Duration }

// Print writes the medians of the rounds as a Markdown table.
func (r ClusterReport) Print(w io.Writer) error {
	if r.Options.Before != "" {
		return r.printFailovers(w)
	}
	header := "nodes | same node p50 / p99 ms | other nodes p50 / p99 ms"
	for _, n := range r.Options.Outstanding {
		header += fmt.Sprintf(" | acknowledged/s, %d in flight", n)
	}
	t := newTable(w, header)
	row := func(nodes int, rounds []ClusterRound) {
		latency := func(of func(ClusterRound) Percentiles) string {
			return fmt.Sprintf("%.2f / %.2f", medianOf(rounds, func(c ClusterRound) float64 { return millis(of(c).P50) }),
				medianOf(rounds, func(c ClusterRound) float64 { return millis(of(c).P99) }))
		}
		other := "–"
		rates := ""
		if nodes > 1 {
			other = latency(func(c ClusterRound) Percentiles { return c.Other })
		}
		for i := range r.Options.Outstanding {
			rates += fmt.Sprintf(" | %.0f", medianOf(rounds, func(c ClusterRound) float64 { return c.Rates[i] }))
		}
		t.row("%d | %s | %s%s", nodes, latency(func(c ClusterRound) Percentiles { return c.Same }), other, rates)
	}
	row(1, r.One)
	row(r.Options.Nodes, r.Cluster)
	return t.Flush()
}

func (r ClusterReport) printFailovers(w io.Writer) error {
	t := newTable(w, "server | same node p99 ms | other nodes p99 ms | idle CPU, % of a core | stall after the leader is killed, s")
	for i, name := range []string{"before", "statuswire"} {
		rounds := r.failovers[i]
		t.row("%s | %s | %s | %s | %s", name,
			spreadOf(rounds, func(r failoverRound) float64 { return millis(r.same.P99) }).format(2),
			spreadOf(rounds, func(r failoverRound) float64 { return millis(r.other.P99) }).format(2),
			spreadOf(rounds, func(r failoverRound) float64 { return 100 * r.idleCores }).format(2),
			spreadOf(rounds, func(r failoverRound) float64 { return r.stall.Seconds() }).format(1))
	}
	return t.Flush()
}
