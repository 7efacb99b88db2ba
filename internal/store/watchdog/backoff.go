package watchdog

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// restartBackoff decides when the server may be restarted. The caller supplies the current
// time.
//
// A fault that recurs soon after a restart was not really fixed. Each restart within
// Options.Calm of the previous one therefore waits twice as long, and requires twice as much
// free space.
type restartBackoff struct {
	opts Options

	lastRestart  time.Time // when it ended; zero if there was none
	recurrences  int       // consecutive restarts that were followed by another too soon
	failingSince time.Time // end of the first of consecutive failed restarts; zero if none
}

// maxProbeDoublings limits the probe size to 8 times Options.ProbeBytes.
const maxProbeDoublings = 3

// next returns the earliest time for the next restart.
func (b *restartBackoff) next() time.Time {
	if b.lastRestart.IsZero() {
		return time.Time{}
	}
	backoff := pause.Backoff{First: b.opts.FirstWait, Max: b.opts.LongestWait}
	for range b.recurrences {
		backoff.Next()
	}
	return b.lastRestart.Add(backoff.Next())
}

// probeBytes returns how many bytes the probe must write.
func (b *restartBackoff) probeBytes() int64 {
	if b.lastRestart.IsZero() {
		return b.opts.ProbeBytes
	}
	return b.opts.ProbeBytes << min(b.recurrences+1, maxProbeDoublings)
}

// recordRestart records the result of a restart. It returns true if restarts have been failing
// for GiveUpAfter.
func (b *restartBackoff) recordRestart(now time.Time, succeeded bool) (giveUp bool) {
	switch {
	case b.lastRestart.IsZero(), succeeded && now.Sub(b.lastRestart) >= b.opts.Calm:
		b.recurrences = 0
	default:
		b.recurrences++
	}
	b.lastRestart = now
	switch {
	case succeeded:
		b.failingSince = time.Time{}
	case b.failingSince.IsZero():
		b.failingSince = now
	default:
		return now.Sub(b.failingSince) >= b.opts.GiveUpAfter
	}
	return false
}

// resetIfStable resets the backoff if the last restart succeeded and was long enough ago.
func (b *restartBackoff) resetIfStable(now time.Time) {
	if !b.lastRestart.IsZero() && b.failingSince.IsZero() && now.Sub(b.lastRestart) >= b.opts.Calm {
		*b = restartBackoff{opts: b.opts}
	}
}
