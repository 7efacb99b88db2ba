package httpsource

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Between two looks at everything is the time that looks.next says. Each of them costs the
// back end a question for every conversation that somebody has open.
const (
	leastBetween = time.Second
	mostBetween  = 10 * time.Minute // as long as a yes is believed
)

// looks spaces the looks at everything, for a back end that comes and goes. The first is at
// once, each further one waits twice as long as the one before, and after mostBetween
// without any it begins anew.
type looks struct {
	last    time.Time
	between time.Duration
	due     bool // one is waited for, which will do for whatever is missed until then
}

// next is how long after now the next one may be, which is counted.
func (l *looks) next(now time.Time) time.Duration {
	if now.Sub(l.last) > mostBetween {
		l.last, l.between = now, 0
	}
	at := l.last.Add(l.between)
	if at.Before(now) {
		at = now
	}
	l.last, l.between = at, min(max(2*l.between, leastBetween), mostBetween)
	return at.Sub(now)
}

// lookAgain has everything looked at again if changes may have been missed: at once, or as
// soon as it may be. If the back end is away again then, that is left to its return.
func (s *Source) lookAgain() {
	b := &s.back
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.missed || b.looks.due {
		return
	}
	b.looks.due = true
	wait := b.looks.next(time.Now())
	s.tasks.Go(func() { // ends with the look, or with Stop
		if pause.For(s.tasks.Done(), wait) && b.look() {
			s.tell(directory.Change{})
		}
	})
}

// look is true when everything is to be looked at now.
func (b *backEnd) look() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.looks.due = false
	if !b.away {
		b.missed = false
	}
	return !b.away
}
