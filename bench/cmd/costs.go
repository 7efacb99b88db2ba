package main

import (
	"context"

	"github.com/statuswire/statuswire/internal/bench"
)

func runCosts(ctx context.Context, f *flags) (err error) {
	opts := bench.DefaultCosts()
	f.common(&opts.Statuswire, &opts.Log)
	f.before(&opts.Before)
	f.int(&opts.Waiting, "waiting", "runs that wait during a restart or a failover")
	f.int(&opts.Later, "later", "statuses that their conversations get afterwards; the backlogs have as many, a third of that, or three times that")
	f.int(&opts.Inbox, "inbox", "ended runs in one user's inbox")
	f.int(&opts.TextBytes, "bytes", "size of the text of each of those runs")
	f.duration(&opts.Settle, "settle", "time from the restart until the inbox opens")
	f.duration(&opts.Hold, "hold", "how long the inbox stays open")
	f.int(&opts.Hung, "hung", "webhook events that time out")
	f.duration(&opts.Patience, "patience", "how long the event after them, and bulk work, are awaited")
	f.int(&opts.Batches, "batches", "concurrent arrays of zeros")
	if opts.Rows, err = selectRows(f, append(opts.Rows, "backlog", "replicas", "history"), func(name string) string { return name }); err != nil {
		return err
	}
	return runAndPrint(ctx, f, &opts, bench.RunCosts, bench.CostsReport.Print)
}
