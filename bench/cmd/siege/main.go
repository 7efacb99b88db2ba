// Command siege measures how hostile load affects legitimate clients.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/statuswire/statuswire/bench"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		bench.Exit("siege", bench.Serve(os.Args[2:]))
	}
	bench.Main("siege", run)
}

func run(ctx context.Context, args []string) (err error) {
	opts := bench.DefaultSiege()
	flags := flag.NewFlagSet("siege", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.IntVar(&opts.Browsers, "browsers", opts.Browsers, "number of legitimate clients")
	flags.IntVar(&opts.Rate, "rate", opts.Rate, "total statuses per second")
	flags.IntVar(&opts.Logins, "logins", opts.Logins, "valid logins per second")
	flags.IntVar(&opts.Changes, "changes", opts.Changes, "access changes during the hostile load")
	flags.IntVar(&opts.Hostile.JunkTokens, "junk-tokens", opts.Hostile.JunkTokens, "logins per second with forged tokens")
	flags.IntVar(&opts.Hostile.Origins, "origins", opts.Hostile.Origins, "WebSocket upgrades per second from disallowed origins")
	flags.IntVar(&opts.Hostile.Idle, "idle", opts.Hostile.Idle, "idle connections to keep open")
	flags.IntVar(&opts.Hostile.HalfRequests, "half-requests", opts.Hostile.HalfRequests, "connections to keep open with an incomplete request")
	flags.IntVar(&opts.Hostile.Pings, "pings", opts.Hostile.Pings, "WebSocket pings per second")
	flags.IntVar(&opts.Hostile.Joiners, "joiners", opts.Hostile.Joiners, "sockets of one user that join in a loop")
	flags.DurationVar(&opts.Duration, "duration", opts.Duration, "duration of each phase, without and with hostile load")
	flags.DurationVar(&opts.Rest, "rest", opts.Rest, "delay between the hostile load and the last memory reading")
	verbose := flags.Bool("v", false, "print progress and the server log")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	if opts.Self, err = os.Executable(); err != nil {
		return err
	}
	report, err := bench.RunSiege(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
