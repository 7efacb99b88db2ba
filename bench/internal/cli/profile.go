package cli

//lint:file-ignore SA1019 package bench is deprecated only for other modules

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/bench"
)

func runProfile(ctx context.Context, f *flags) error {
	opts := bench.ProfileOptions{Duration: 10 * time.Second}
	f.common(&opts.Statuswire, &opts.Log)
	f.StringVar(&opts.Dir, "dir", "bin/profiles", "directory for the profiles")
	f.duration(&opts.Duration, "duration", "length of each workload's profile")
	if err := f.parse(); err != nil {
		return err
	}
	return bench.RecordProfiles(ctx, opts)
}
