package main

import (
	"context"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/bench"
)

func runOverload(ctx context.Context, f *flags) error {
	opts := bench.DefaultOverload()
	opts.Self = f.self
	f.common(&opts.Statuswire, &opts.Log)
	f.centrifugo(&opts.Centrifugo)
	f.before(&opts.Before)
	f.load(&opts.Options)
	f.duration(&opts.Duration, "duration", "duration of the load at each rate")
	f.int(&opts.Row.StatusBytes, "bytes", "pad statuses to this size")
	f.BoolVar(&opts.NoReply, "no-reply", false, "publish without reply subjects")
	f.int(&opts.Window, "window", "limit the unacknowledged statuses per publisher; JetStream clients use 4000")
	f.rounds(&opts.Rounds)
	plot := f.String("svg", "", "also plot the curve into this `file`")
	f.Func("rates", "offered statuses per second, separated by commas (default 5000 to 80000)", func(list string) error {
		opts.Rates = nil
		for text := range strings.SplitSeq(list, ",") {
			rate, err := strconv.Atoi(strings.TrimSpace(text))
			if err != nil {
				return err
			}
			opts.Rates = append(opts.Rates, rate)
		}
		return nil
	})
	return runAndPrint(ctx, f, &opts, bench.RunOverload, func(r bench.OverloadReport, w io.Writer) error {
		if err := r.Print(w); err != nil || *plot == "" {
			return err
		}
		return os.WriteFile(*plot, r.SVG(), 0o644)
	})
}
