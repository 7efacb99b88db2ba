// Command reconnect measures how long Statuswire and Centrifugo take to deliver
// missed messages when many clients reconnect at once.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"
	"slices"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("reconnect", run) }

func run(ctx context.Context, args []string) error {
	opts := bench.DefaultStorm()
	flags := flag.NewFlagSet("reconnect", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.StringVar(&opts.Before, "before", "", "path of a second Statuswire binary to compare with")
	flags.StringVar(&opts.Centrifugo, "centrifugo", ".tools/bin/centrifugo", "path of the Centrifugo binary")
	flags.IntVar(&opts.Clients, "clients", opts.Clients, "number of clients")
	flags.IntVar(&opts.Subjects, "subjects", opts.Subjects, "number of conversations, one per user")
	flags.IntVar(&opts.Missed, "missed", opts.Missed, "statuses published per conversation while the clients are disconnected")
	flags.IntVar(&opts.Live, "live", opts.Live, "total statuses per second while the clients reconnect")
	flags.DurationVar(&opts.Rest, "rest", opts.Rest, "pause before each reconnect storm")
	flags.IntVar(&opts.Rounds, "rounds", opts.Rounds, "number of rounds")
	only := flags.String("only", "all", "recovery method: resume, history, recovery (Centrifugo) or all")
	verbose := flags.Bool("v", false, "print each round and the server logs")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *only != "all" {
		opts.Contenders = slices.DeleteFunc(opts.Contenders, func(c bench.Contender) bool { return c.Recovery != *only })
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunStorm(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
