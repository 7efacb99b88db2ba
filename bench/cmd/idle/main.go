// Command idle compares the memory of idle connections in Statuswire and
// Centrifugo. See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/statuswire/statuswire/bench"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		bench.Exit("idle", bench.Serve(os.Args[2:]))
	}
	bench.Main("idle", run)
}

func run(ctx context.Context, args []string) (err error) {
	opts := bench.DefaultIdle()
	flags := flag.NewFlagSet("idle", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.StringVar(&opts.Centrifugo, "centrifugo", ".tools/bin/centrifugo", "path of the Centrifugo binary")
	flags.StringVar(&opts.Before, "before", "", "path of a second Statuswire binary to compare with")
	flags.IntVar(&opts.Rounds, "rounds", opts.Rounds, "number of rounds")
	var (
		name     = flags.String("row", "all", "workload: one, each, held or all")
		sockets  = flags.Int("sockets", 0, "override the workload's number of sockets")
		subjects = flags.Int("subjects", 0, "override the workload's number of subjects")
		hold     = flags.Duration("hold", 0, "override how long the sockets stay open")
		after    = flags.Duration("after", 0, "override the delay between closing the sockets and the last memory reading")
		only     = flags.String("only", "all", "server to measure: statuswire, centrifugo or all")
		verbose  = flags.Bool("v", false, "print each round and the server logs")
	)
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *name != "all" {
		opts.Rows = slices.DeleteFunc(opts.Rows, func(r bench.IdleRow) bool { return r.Name != *name })
	}
	if len(opts.Rows) == 0 {
		return fmt.Errorf("unknown row %q: use one, each, held or all", *name)
	}
	for i := range opts.Rows {
		row := &opts.Rows[i]
		for _, change := range []struct{ from, to *int }{{sockets, &row.Sockets}, {subjects, &row.Subjects}} {
			if *change.from != 0 {
				*change.to = *change.from
			}
		}
		for _, change := range []struct{ from, to *time.Duration }{{hold, &row.Hold}, {after, &row.After}} {
			if *change.from != 0 {
				*change.to = *change.from
			}
		}
	}
	if *only != "all" {
		opts.Servers = []string{*only}
	}
	if opts.Self, err = os.Executable(); err != nil {
		return err
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	report, err := bench.RunIdle(ctx, opts)
	if err != nil {
		return err
	}
	return report.Print(os.Stdout)
}
