// Command deliver compares Statuswire's CPU time per delivery with a write(2)
// baseline and with nats-server's own WebSocket listener.
// See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/statuswire/statuswire/bench"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		bench.Exit("deliver", bench.Serve(os.Args[2:]))
	}
	bench.Main("deliver", run)
}

func run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("deliver", flag.ContinueOnError)
	var (
		statuswire = flags.String("statuswire", "bin/statuswire", "path of the Statuswire binary")
		before     = flags.String("before", "", "path of a second Statuswire binary to compare with")
		name       = flags.String("row", "all", "workload: fanout, busy, subjects or all")
		sockets    = flags.Int("sockets", 0, "override the workload's number of sockets")
		subjects   = flags.Int("subjects", 0, "override the workload's number of subjects")
		rate       = flags.Int("rate", 0, "override the workload's messages per second")
		duration   = flags.Duration("duration", 10*time.Second, "measurement time per server and round")
		warmUp     = flags.Duration("warm-up", 3*time.Second, "warm-up time per server")
		rounds     = flags.Int("rounds", 6, "number of rounds")
		servers    = flags.String("servers", "floor,nats,statuswire", "servers to measure, also compressed and phoenix; ratios are to the first")
		bytes      = flags.Int("bytes", 0, "pad statuses to this size")
		verbose    = flags.Bool("v", false, "print each round and the server logs")
	)
	if err := flags.Parse(args); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	opts := bench.Options{Statuswire: *statuswire, Before: *before, Self: self, Duration: *duration, WarmUp: *warmUp, Rounds: *rounds, Log: io.Discard}
	opts.Servers = strings.Split(*servers, ",")
	if *verbose {
		opts.Log = os.Stderr
	}
	found := false
	for _, row := range bench.Rows() {
		if *name != "all" && *name != row.Name {
			continue
		}
		if found {
			fmt.Println()
		}
		found = true
		for _, change := range []struct{ from, to *int }{{sockets, &row.Sockets}, {subjects, &row.Subjects}, {rate, &row.Rate}, {bytes, &row.StatusBytes}} {
			if *change.from != 0 {
				*change.to = *change.from
			}
		}
		opts.Row = row
		report, err := bench.Run(ctx, opts)
		if err != nil {
			return fmt.Errorf("%s: %w", row.Name, err)
		}
		if err := report.Print(os.Stdout); err != nil {
			return err
		}
	}
	if !found {
		return fmt.Errorf("unknown row %q: use fanout, busy, subjects or all", *name)
	}
	return nil
}
