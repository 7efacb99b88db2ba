package httpsource

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Between two looks at everything is the time that looks.next says. Each of them costs the
// back end a question for every conversation that somebody has open.
const (
	minRecheckInterval = time.Second
	maxRecheckInterval = 10 * time.Minute // as long as a yes is believed
)

// looks spaces the looks at everything, for a back end that comes and goes. The first is at
// once, each further one waits twice as long as the one before, and after mostBetween
// without any it begins anew.
type recheckBackoff struct {
	last      time.Time
	interval  time.Duration
	scheduled bool // one is waited for, which will do for whatever is missed until then
}

// next is how long after now the next one may be, which is counted.
func (l *recheckBackoff) next(now time.Time) time.Duration {
	if now.Sub(l.last) > maxRecheckInterval {
		l.last, l.interval = now, 0
	}
	at := l.last.Add(l.interval)
	if at.Before(now) {
		at = now
	}
	l.last, l.interval = at, min(max(2*l.interval, minRecheckInterval), maxRecheckInterval)
	return at.Sub(now)
}

// lookAgain has everything looked at again if changes may have been missed: at once, or as
// soon as it may be. If the back end is away again then, that is left to its return.
func (s *Source) scheduleRecheck() {
	b := &s.health
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.missedChanges || b.rechecks.scheduled {
		return
	}
	b.rechecks.scheduled = true
	wait := b.rechecks.next(time.Now())
	s.tasks.Go(func() { // ends with the look, or with Stop
		if pause.For(s.tasks.Done(), wait) && b.beginRecheck() {
			s.notify(directory.Change{})
		}
	})
}

// look is true when everything is to be looked at now.
func (b *backendHealth) beginRecheck() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rechecks.scheduled = false
	if !b.unreachable {
		b.missedChanges = false
	}
	return !b.unreachable
}
