// Command junk compares the CPU cost of logins with forged and valid tokens.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("junk", run) }

func run(ctx context.Context, args []string) error {
	opts := bench.DefaultJunkOptions()
	flags := flag.NewFlagSet("junk", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.IntVar(&opts.Logins, "logins", opts.Logins, "logins per kind and round")
	flags.IntVar(&opts.AtOnce, "at-once", opts.AtOnce, "concurrent logins")
	flags.IntVar(&opts.Rounds, "rounds", opts.Rounds, "number of rounds")
	verbose := flags.Bool("v", false, "print each round and the server log")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunJunk(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
