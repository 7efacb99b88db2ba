package flow

import "time"

// LingerTime is how long a busy intake pauses between reads.
const LingerTime = time.Millisecond

const (
	// lingerRate is the number of statuses per second from which a pause collects enough of them.
	lingerRate = 3000
	// The rate is measured over lingerPeriod, and again without pauses after lingerTrial.
	lingerPeriod = 20 * time.Millisecond
	lingerTrial  = 500 * time.Millisecond
	// maxLingerBackoff is the longest time between two trials that lower the rate.
	maxLingerBackoff = 2 * time.Second
)

// Linger decides when the intake pauses, so that statuses travel in batches and share their
// wake-ups. Pauses would slow down publishers that wait for each acknowledgement, so they end if
// the rate falls. The zero value is ready for use. It is not safe for concurrent use.
type Linger struct {
	since time.Time // start of the current measurement
	count int       // statuses since then

	baseRate float64 // before the pauses began; 0 while there are none
	backoff  time.Duration
	retryAt  time.Time
	paused   bool // the last result of After
}

// After takes the number of statuses that were just read, and reports whether to pause.
func (l *Linger) After(statuses int, now time.Time) bool {
	l.count += statuses
	if elapsed := now.Sub(l.since); elapsed >= lingerPeriod {
		l.review(float64(l.count)/elapsed.Seconds(), now)
	}
	// The first read after a pause only completes a write that began early in it.
	l.paused = l.baseRate > 0 && !l.paused && statuses < 2*Turn
	return l.paused
}

func (l *Linger) review(rate float64, now time.Time) {
	switch {
	case l.baseRate == 0:
		if rate >= lingerRate && !now.Before(l.retryAt) {
			l.baseRate = rate
		}
	case rate < 0.85*l.baseRate:
		l.backoff = min(max(2*l.backoff, lingerPeriod), maxLingerBackoff)
		l.baseRate = 0
		l.retryAt = now.Add(l.backoff)
	case now.Sub(l.since) >= lingerTrial:
		l.baseRate = 0
		l.backoff = 0
	default:
		return
	}
	l.since = now
	l.count = 0
}
