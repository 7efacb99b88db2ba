package bench

import (
	"cmp"
	"io"
	"time"
)

// ProfileOptions configure RecordProfiles.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
type ProfileOptions struct {
	Statuswire string        // path of the binary
	Dir        string        // receives one file NAME.pprof per workload
	Duration   time.Duration // length of each profile, in whole seconds
	Log        io.Writer     // receives progress and the server logs; may be nil
}

// Validate reports the first option that is missing or out of range.
func (o ProfileOptions) Validate() error {
	return cmp.Or(
		requireStatuswire(o.Statuswire != ""),
		require(o.Dir != "", "no directory for the profiles"),
		checkRange(int(o.Duration.Seconds()), "seconds", 1, 300))
}
