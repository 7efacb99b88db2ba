// Command cluster measures nodes of a cluster beside one node, on one machine: how long
// a lone status takes to browsers of the same and of other nodes, and how many statuses
// are acknowledged. See docs/reference/benchmarks.md.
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
	flags.StringVar(&opts.Statuswire, "statuswire", opts.Statuswire, "the binary that is measured")
	flags.IntVar(&opts.Nodes, "nodes", opts.Nodes, "nodes of the cluster: 3 or 5")
	flags.IntVar(&opts.Rate, "rate", opts.Rate, "lone statuses a second")
	flags.DurationVar(&opts.Duration, "duration", opts.Duration, "of each figure")
	flags.IntVar(&opts.Rounds, "rounds", opts.Rounds, "how often each is measured")
	verbose := flags.Bool("v", false, "show what the servers log")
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
