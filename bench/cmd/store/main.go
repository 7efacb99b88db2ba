// Command store measures joins, history reads and memory with large stores.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/statuswire/statuswire/bench"
)

func main() { bench.Main("store", run) }

func run(ctx context.Context, args []string) error {
	opts := bench.DefaultStore()
	flags := flag.NewFlagSet("store", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.IntVar(&opts.Reads, "reads", opts.Reads, "conversations to read in each round")
	flags.IntVar(&opts.Rounds, "rounds", opts.Rounds, "number of rounds")
	flags.StringVar(&opts.Keep, "keep", "", "directory in which to keep the stores for the next run")
	conversations := flags.Int("conversations", 0, "measure only a store of this size")
	verbose := flags.Bool("v", false, "print each round and the server logs")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *conversations != 0 {
		opts.Conversations = []int{*conversations}
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunStore(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
