// Command latency compares publish-to-client latency in Statuswire and Centrifugo.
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
		bench.Exit("latency", bench.Serve(os.Args[2:]))
	}
	bench.Main("latency", run)
}

func run(ctx context.Context, args []string) error {
	opts := bench.DefaultLatency()
	flags := flag.NewFlagSet("latency", flag.ContinueOnError)
	flags.StringVar(&opts.Statuswire, "statuswire", "bin/statuswire", "path of the Statuswire binary")
	flags.StringVar(&opts.Centrifugo, "centrifugo", ".tools/bin/centrifugo", "path of the Centrifugo binary")
	flags.StringVar(&opts.Before, "before", "", "path of a second Statuswire binary to compare with")
	flags.StringVar(&opts.Redis, "redis", "", "path of redis-server, to measure Centrifugo with Redis too")
	flags.BoolVar(&opts.TLS, "tls", false, "connect over TLS")
	flags.IntVar(&opts.Row.Sockets, "sockets", opts.Row.Sockets, "number of sockets")
	flags.IntVar(&opts.Row.Subjects, "subjects", opts.Row.Subjects, "number of subjects; sockets are divided evenly among them")
	flags.IntVar(&opts.Row.Rate, "rate", opts.Row.Rate, "total messages per second")
	flags.DurationVar(&opts.Duration, "duration", opts.Duration, "measurement time per server and round")
	flags.DurationVar(&opts.WarmUp, "warm-up", opts.WarmUp, "warm-up time per server")
	flags.IntVar(&opts.Rounds, "rounds", opts.Rounds, "number of rounds")
	only := flags.String("only", "all", "measure one server only: statuswire, centrifugo, floor or nats")
	verbose := flags.Bool("v", false, "print each round and the server logs")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if opts.Redis != "" {
		opts.Servers = append(opts.Servers, bench.CentrifugoRedis)
	}
	if *only != "all" {
		opts.Servers = []string{*only}
	}
	if *verbose {
		opts.Log = os.Stderr
	}
	var err error
	if opts.Self, err = os.Executable(); err != nil {
		return err
	}
	report, err := bench.Run(ctx, opts)
	if err != nil {
		return err
	}
	return report.PrintLatency(os.Stdout)
}
