package main

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func runTokens(ctx context.Context, f *flags) error {
	opts := bench.TokensOptions{Runs: 200, Rate: 80, Duration: 3 * time.Second, Rounds: 3}
	f.common(&opts.Statuswire, &opts.Log)
	f.before(&opts.Before)
	f.centrifugo(&opts.Centrifugo)
	f.StringVar(&opts.NPM, "npm", "", "path of the npm client's built server.js, to measure its worker too")
	f.int(&opts.Runs, "runs", "concurrent runs, each with one socket")
	f.int(&opts.Rate, "rate", "tokens per second of each run")
	f.duration(&opts.Duration, "duration", "measurement time per row and round")
	f.rounds(&opts.Rounds)
	return runAndPrint(ctx, f, &opts, bench.RunTokens, bench.TokensReport.Print)
}
