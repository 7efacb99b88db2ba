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
func (p *restartBackoff) next() time.Time {
	if p.lastRestart.IsZero() {
		return time.Time{}
	}
	backoff := pause.Backoff{First: p.opts.FirstWait, Max: p.opts.LongestWait}
	for range p.recurrences {
		backoff.Next()
	}
	return p.lastRestart.Add(backoff.Next())
}

// probeBytes returns how many bytes the probe must write.
func (p *restartBackoff) probeBytes() int64 {
	if p.lastRestart.IsZero() {
		return p.opts.ProbeBytes
	}
	return p.opts.ProbeBytes << min(p.recurrences+1, maxProbeDoublings)
}

// recordRestart records the result of a restart. It returns true if restarts have been failing
// for GiveUpAfter.
func (p *restartBackoff) recordRestart(now time.Time, succeeded bool) (giveUp bool) {
	switch {
	case p.lastRestart.IsZero() || succeeded && now.Sub(p.lastRestart) >= p.opts.Calm:
		p.recurrences = 0
	default:
		p.recurrences++
	}
	p.lastRestart = now
	switch {
	case succeeded:
		p.failingSince = time.Time{}
	case p.failingSince.IsZero():
		p.failingSince = now
	default:
		return now.Sub(p.failingSince) >= p.opts.GiveUpAfter
	}
	return false
}

// resetIfStable resets the backoff if the last restart succeeded and was long enough ago.
func (p *restartBackoff) resetIfStable(now time.Time) {
	if !p.lastRestart.IsZero() && p.failingSince.IsZero() && now.Sub(p.lastRestart) >= p.opts.Calm {
		*p = restartBackoff{opts: p.opts}
	}
}
