// Command feed measures the memory per user of the latest feed.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"
	"time"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("feed", run) }

func run(ctx context.Context, args []string) error {
	var opts bench.FeedOptions
	flags := flag.NewFlagSet("feed", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.IntVar(&opts.Users, "users", 200, "number of users, each with one feed")
	flags.IntVar(&opts.Conversations, "conversations", 200, "conversations per user")
	flags.DurationVar(&opts.Settle, "settle", 16*time.Second, "pause before each memory reading")
	verbose := flags.Bool("v", false, "print the server log")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunFeed(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
