// Command console measures the lists and searches of the admin API that the console uses.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("console", run) }

func run(ctx context.Context, args []string) error {
	var opts bench.ConsoleOptions
	flags := flag.NewFlagSet("console", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.IntVar(&opts.Conversations, "conversations", 100_000, "number of conversations")
	flags.IntVar(&opts.Sessions, "sessions", 2000, "number of sessions, each of another user")
	flags.IntVar(&opts.Rounds, "rounds", 15, "how often each request is sent")
	verbose := flags.Bool("v", false, "print the server log")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunConsole(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
