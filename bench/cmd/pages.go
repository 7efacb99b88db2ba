package main

import (
	"cmp"
	"context"

	"github.com/statuswire/statuswire/internal/bench"
)

func runPages(ctx context.Context, f *flags) error {
	opts := bench.DefaultPages()
	f.common(&opts.Statuswire, &opts.Log)
	f.before(&opts.Before)
	f.StringVar(&opts.Centrifugo, "centrifugo", "", "path of the Centrifugo binary, to measure it too")
	f.redis(&opts.Redis)
	f.list(&opts.Servers, "servers", "servers to measure; request is Statuswire with the history request")
	f.list(&opts.Rows, "rows", "rows to measure")
	f.int(&opts.Last, "last", "statuses that a page asks for")
	f.int(&opts.Statuses, "statuses", "statuses in each conversation of the small store")
	f.int(&opts.Single, "single", "pages that open one after another")
	f.int(&opts.Crowd, "crowd", "pages that open at once")
	f.int(&opts.Reloaded, "reloaded", "pages in the row reload")
	f.int(&opts.Reloads, "reloads", "how often they reload")
	f.int(&opts.LargeConversations, "large-conversations", "conversations of the large store")
	f.int(&opts.LargeStatuses, "large-statuses", "statuses in each of them")
	f.duration(&opts.Quiet, "quiet", "how long the large store is left alone before the row quiet; 0 skips the wait")
	f.StringVar(&opts.ProfileRow, "profile", "", "row during which to profile Statuswire's CPU")
	f.StringVar(&opts.ProfileFile, "profile-file", opts.ProfileFile, "file for the profile")
	f.duration(&opts.ProfileTime, "profile-time", "length of the profile, which begins half a second before the row")
	if err := f.parse(); err != nil {
		return err
	}
	report, err := bench.RunPages(ctx, opts)
	return cmp.Or(err, report.Print(f.stdout)) // the rows before a failure have taken minutes
}
