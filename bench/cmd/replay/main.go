// Command replay measures how reading a long history affects server memory and
// live delivery. See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"io"
	"os"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("replay", run) }

func run(ctx context.Context, args []string) error {
	opts := bench.DefaultReplayOptions()
	flags := flag.NewFlagSet("replay", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.IntVar(&opts.Stream, "stream", opts.Stream, "statuses in the stream")
	flags.IntVar(&opts.Replayed, "replayed", opts.Replayed, "statuses in the replayed conversation")
	flags.IntVar(&opts.Readers, "readers", opts.Readers, "concurrent history readers")
	flags.IntVar(&opts.Live.Sockets, "sockets", opts.Live.Sockets, "sockets that receive live messages")
	flags.IntVar(&opts.Live.Rate, "rate", opts.Live.Rate, "live messages per second to each socket")
	flags.DurationVar(&opts.Duration, "duration", opts.Duration, "duration of each phase of a round, without and with replays")
	flags.IntVar(&opts.Rounds, "rounds", opts.Rounds, "number of rounds")
	verbose := flags.Bool("v", false, "print each round and the server log")
	if err := flags.Parse(args); err != nil {
		return err
	}
	opts.Log = io.Discard
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.Replay(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
