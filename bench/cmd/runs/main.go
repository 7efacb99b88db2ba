// Command runs measures the cost of deltas, the latency of a cancel and the cost of idle runs.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"
	"time"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("runs", run) }

func run(ctx context.Context, args []string) error {
	var opts bench.RunsOptions
	flags := flag.NewFlagSet("runs", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.StringVar(&opts.Before, "before", "", "path of an older binary, to compare plain statuses")
	flags.IntVar(&opts.Rate, "rate", 5000, "statuses per second")
	flags.DurationVar(&opts.Duration, "duration", 2*time.Second, "measurement time per workload and round")
	flags.IntVar(&opts.Rounds, "rounds", 4, "number of rounds")
	flags.IntVar(&opts.Cancels, "cancels", 300, "number of cancels")
	flags.IntVar(&opts.OpenRuns, "open", 10_000, "open runs while idle")
	flags.DurationVar(&opts.Idle, "idle", 10*time.Second, "measurement time while idle")
	verbose := flags.Bool("v", false, "print the server logs")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunRuns(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
