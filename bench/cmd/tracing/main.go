// Command tracing measures what tracing costs when it is off and at 1 % sampling.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"
	"time"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("tracing", run) }

func run(ctx context.Context, args []string) error {
	// One subscriber per status is the worst case: spans cost the same for any number.
	opts := bench.Options{Row: bench.Row{Name: "tracing", Sockets: 200, Subjects: 200}}
	flags := flag.NewFlagSet("tracing", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.StringVar(&opts.Before, "before", "", "path of a Statuswire binary without tracing, to compare with")
	flags.IntVar(&opts.Row.Rate, "rate", 5000, "statuses per second")
	flags.DurationVar(&opts.Duration, "duration", 500*time.Millisecond, "measurement time per server and round")
	flags.DurationVar(&opts.WarmUp, "warm-up", 2*time.Second, "warm-up time per server")
	flags.IntVar(&opts.Rounds, "rounds", 42, "number of rounds")
	verbose := flags.Bool("v", false, "print each round and the server logs")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunTracing(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
