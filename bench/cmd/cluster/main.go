// Command cluster compares a cluster with a single node on one machine: delivery
// latency on the same and on other nodes, and acknowledged statuses per second.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("cluster", run) }

func run(ctx context.Context, args []string) error {
	opts := bench.DefaultCluster()
	flags := flag.NewFlagSet("cluster", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", opts.Statuswire, "path of the Statuswire binary")
	flags.IntVar(&opts.Nodes, "nodes", opts.Nodes, "cluster size: 3 or 5")
	flags.IntVar(&opts.Rate, "rate", opts.Rate, "statuses per second while latency is measured")
	flags.DurationVar(&opts.Duration, "duration", opts.Duration, "duration of each measurement")
	flags.IntVar(&opts.Rounds, "rounds", opts.Rounds, "number of rounds")
	verbose := flags.Bool("v", false, "print server logs")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunCluster(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
