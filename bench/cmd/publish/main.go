// Command publish compares the CPU cost of publishing over HTTP with Centrifugo's HTTP API
// and with publishing over NATS. See docs/how-to/run-benchmarks.md.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("publish", run) }

func run(ctx context.Context, args []string) error {
	var opts bench.Options
	flags := flag.NewFlagSet("publish", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.StringVar(&opts.Centrifugo, "centrifugo", ".tools/bin/centrifugo", "path of the Centrifugo binary")
	flags.DurationVar(&opts.Duration, "duration", 5*time.Second, "measurement time per server and round")
	flags.DurationVar(&opts.WarmUp, "warm-up", 3*time.Second, "warm-up time per server")
	flags.IntVar(&opts.Rounds, "rounds", 4, "number of rounds")
	var (
		name    = flags.String("row", "all", "workload: single, stream or all")
		rate    = flags.Int("rate", 0, "override the workload's statuses per second")
		verbose = flags.Bool("v", false, "print the server logs")
	)
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	rows := slices.DeleteFunc(bench.PublishRows(), func(r bench.PublishRow) bool { return *name != "all" && *name != r.Row.Name })
	if len(rows) == 0 {
		return fmt.Errorf("unknown row %q: use single, stream or all", *name)
	}
	for _, row := range rows {
		opts.Row, opts.Servers = row.Row, row.Servers
		opts.Row.Rate = cmp.Or(*rate, row.Row.Rate)
		report, err := bench.RunPublish(ctx, opts)
		if err != nil {
			return fmt.Errorf("%s: %w", row.Row.Name, err)
		}
		if err := report.PrintPublish(os.Stdout); err != nil {
			return err
		}
		fmt.Println()
	}
	return nil
}
