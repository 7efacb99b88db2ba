package watchdog

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// pace says when a new server may be started. It is pure: the caller has the clock.
//
// A cause that comes back soon after a restart was not really gone. So each restart
// within Options.Calm of the last one has to wait twice as long, and asks for twice
// as much room before.
type restartBackoff struct {
	opts Options

	lastRestart  time.Time // end of the last restart; zero: none yet
	recurrences  int       // restarts before the last one that were followed by another within Calm
	failingSince time.Time // end of the first of the restarts that have failed in a row; zero: none has
}

// maxRoomDoublings bounds what the probe asks for: 8 times Options.ProbeBytes.
const maxProbeDoublings = 3

// next is when a restart may begin.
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

// room is how many bytes the probe asks for.
func (p *restartBackoff) probeBytes() int64 {
	if p.lastRestart.IsZero() {
		return p.opts.ProbeBytes
	}
	return p.opts.ProbeBytes << min(p.recurrences+1, maxProbeDoublings)
}

// ended takes note of a restart. It returns true when restarts have failed for so
// long that trying again makes no sense.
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

// calm forgets restarts that are long ago.
func (p *restartBackoff) resetIfStable(now time.Time) {
	if !p.lastRestart.IsZero() && p.failingSince.IsZero() && now.Sub(p.lastRestart) >= p.opts.Calm {
		*p = restartBackoff{opts: p.opts}
	}
}
