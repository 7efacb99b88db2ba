package httpsource

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Bounds on the interval between full rechecks. Each recheck costs the backend a query for
// every open conversation.
const (
	minRecheckInterval = time.Second
	maxRecheckInterval = 10 * time.Minute // the default TTL of a positive cache entry
)

// recheckBackoff spaces out full rechecks when the backend is flapping. The first runs
// immediately and the interval then doubles. It resets after maxRecheckInterval without a
// recheck.
type recheckBackoff struct {
	last      time.Time
	interval  time.Duration
	scheduled bool // a pending recheck will cover any further missed changes
}

// next reserves the next recheck and returns the delay until it.
func (b *recheckBackoff) next(now time.Time) time.Duration {
	if now.Sub(b.last) > maxRecheckInterval {
		b.last = now
		b.interval = 0
	}
	at := b.last.Add(b.interval)
	if at.Before(now) {
		at = now
	}
	b.last = at
	b.interval = min(max(2*b.interval, minRecheckInterval), maxRecheckInterval)
	return at.Sub(now)
}

// scheduleRecheck schedules a full recheck, subject to the backoff, if changes may have been
// missed. If the backend is unreachable again by then, the recheck waits for its recovery.
func (s *Source) scheduleRecheck() {
	b := &s.health
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.missedChanges || b.rechecks.scheduled {
		return
	}
	b.rechecks.scheduled = true
	wait := b.rechecks.next(time.Now())
	s.tasks.Go(func() { // exits after the recheck, or on Stop
		if pause.For(s.tasks.Done(), wait) && b.beginRecheck() {
			s.notify(directory.Change{})
		}
	})
}

// beginRecheck reports whether the scheduled recheck should run now.
func (b *backendHealth) beginRecheck() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rechecks.scheduled = false
	if !b.unreachable {
		b.missedChanges = false
	}
	return !b.unreachable
}
