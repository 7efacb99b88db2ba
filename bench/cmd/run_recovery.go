package main

import (
	"context"

	"github.com/statuswire/statuswire/internal/bench"
)

func runRunRecovery(ctx context.Context, f *flags) (err error) {
	opts := bench.DefaultRunRecovery()
	f.common(&opts.Statuswire, &opts.Log)
	f.before(&opts.Before)
	f.int(&opts.Waiting, "waiting", "runs that wait for an answer during a restart")
	f.int(&opts.Ended, "ended", "runs that end just before a restart")
	f.int(&opts.Open, "open", "open runs during a failover")
	f.int(&opts.Readers, "readers", "concurrent readers of one run")
	f.int(&opts.TextBytes, "bytes", "size of that run's text")
	if opts.Rows, err = selectRows(f, opts.Rows, func(name string) string { return name }); err != nil {
		return err
	}
	return runAndPrint(ctx, f, &opts, bench.RunRunRecovery, bench.RunRecoveryReport.Print)
}
