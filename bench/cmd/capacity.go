package main

import (
	"cmp"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func runCapacity(ctx context.Context, f *flags) error {
	opts := bench.CapacityOptions{Nodes: []int{1, 3}, Rate: 50, P99: 250 * time.Millisecond, First: 1000, Max: 16_000, Duration: 4 * time.Second, Budget: 130 * time.Second}
	opts.Full = 160
	opts.Confirm = 5 * time.Minute
	f.common(&opts.Statuswire, &opts.Log)
	f.StringVar(&opts.NPM, "npm", "", "path of the npm client's built server.js, to measure its worker too")
	f.StringVar(&opts.Centrifugo, "centrifugo", "", "path of the Centrifugo binary, to measure it too")
	f.StringVar(&opts.Before, "before", "", "path of an older Statuswire binary, to measure it too")
	f.StringVar(&opts.Only, "only", "", `measure only the rows whose "<server> <worker>" contains this text`)
	f.BoolVar(&opts.LiveText, "live-text", false, "also measure viewers with text=live")
	f.redis(&opts.Redis)
	f.int(&opts.Full, "full", "conversations that are filled to their limit first; 160 also reach retention.max_bytes")
	f.duration(&opts.Confirm, "confirm", "measurement time of the trial that confirms a result; 0 omits it")
	nodes := f.Int("nodes", 0, "measure only this number of nodes")
	f.int(&opts.Rate, "rate", "tokens per second of each answer")
	f.duration(&opts.P99, "p99", "limit for the time from a token to its viewer")
	f.int(&opts.First, "first", "answers in the first trial")
	f.int(&opts.Max, "max", "answers in the largest trial")
	f.duration(&opts.Duration, "duration", "measurement time per trial of a search")
	f.duration(&opts.Budget, "budget", "time after which a search begins no further trial")
	if err := f.parse(); err != nil {
		return err
	}
	if *nodes != 0 {
		opts.Nodes = []int{*nodes}
	}
	report, err := bench.RunCapacity(ctx, opts)
	return cmp.Or(err, report.Print(f.stdout)) // the searches before a failure have taken minutes
}
