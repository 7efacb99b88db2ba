package state

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// TickInterval is how often Clock.Advance must be called.
	TickInterval = 100 * time.Millisecond
	// reconnectGrace is added to timeouts after a disruption, so that workers can reconnect.
	reconnectGrace = 3 * time.Second
	// maxStep is the most that a clock advances from one tick to the next.
	maxStep = 2 * TickInterval
	// scanInterval is the longest time between two checks of all open runs.
	scanInterval = time.Second
)

// Clock measures worker inactivity, from the times that it is given. It does not advance while
// the process is stalled, because heartbeats are then waiting in buffers.
type Clock struct {
	Elapsed   time.Duration // reading at the last tick
	TickedAt  time.Time
	StalledAt time.Time // end of the latest stall
	// NeedsConfirmation holds the timeout of a running run back until Timer.Confirm covers it.
	NeedsConfirmation bool

	resumed   time.Duration // end of the latest disruption
	resumedAt time.Time
	// lag is how long before the last tick all nodes were last known to be connected. A timeout
	// since then is not applied yet, because a partition may be its cause.
	lag      time.Duration
	nextScan time.Duration // no timeout is due before this

	unconfirmed bool // Due has held a timeout back
}

// Timer is the timeout of one run.
type Timer struct {
	timeout      time.Duration
	lastActivity time.Duration // a reading of the Clock
	confirmed    time.Duration // see Confirm
}

// Confirm records that the timer reflects every message that had reached any node by a reading of
// the Clock.
func (t *Timer) Confirm(reading time.Duration) { t.confirmed = max(t.confirmed, reading) }

// SetTimeout takes the timeout from the run's record.
func (t *Timer) SetTimeout(r *Record) { t.timeout = durationOr(r.Timeout, defaultTimeout) }

func (c *Clock) at(now time.Time) time.Duration {
	return c.Elapsed + min(now.Sub(c.TickedAt), maxStep)
}

// Advance records a tick. disrupted means that the server may be blocking heartbeats. contact is
// when all other nodes were last known to be connected, or zero without other nodes.
func (c *Clock) Advance(now time.Time, disrupted bool, contact time.Time) {
	if now.Sub(c.TickedAt) > time.Second {
		c.StalledAt, disrupted = now, true
	}
	c.Elapsed, c.TickedAt = c.at(now), now
	if disrupted {
		c.resumed, c.resumedAt = c.Elapsed, now
	}
	if c.lag = 0; !contact.IsZero() {
		c.lag = max(now.Sub(contact), 0)
	}
}

// Restart restarts a run's timeout.
func (c *Clock) Restart(t *Timer, now time.Time) {
	t.lastActivity = c.at(now) + 1 // +1 orders it after a disruption that ended at the same reading
	c.nextScan = min(c.nextScan, t.lastActivity+t.timeout)
}

// Heard is like Restart, for a sign of life some time ago. It never shortens the timeout.
func (c *Clock) Heard(t *Timer, now time.Time, ago time.Duration) {
	t.lastActivity = max(t.lastActivity, c.at(now)-ago)
}

// Unconfirmed reports whether a run's timeout waits only for Timer.Confirm.
func (c *Clock) Unconfirmed(r *Record, t Timer) bool {
	if !c.NeedsConfirmation || r.State != status.RunRunning {
		return false
	}
	left, _ := c.remaining(r, t)
	return left+c.lag < 0 && c.Elapsed+left >= t.confirmed
}

// TakeUnconfirmed reports whether Due has met an Unconfirmed run since the last call.
func (c *Clock) TakeUnconfirmed() (met bool) {
	met, c.unconfirmed = c.unconfirmed, false
	return met
}

// BeginScan reports whether a timeout may be due. If so, call Due or Watch for each open run.
func (c *Clock) BeginScan() bool {
	if c.Elapsed < c.nextScan {
		return false
	}
	c.nextScan = c.Elapsed + scanInterval
	return true
}

// Watch schedules a scan for the run's next timeout.
func (c *Clock) Watch(r *Record, t Timer) {
	if left, e := c.remaining(r, t); e != nil {
		c.nextScan = min(c.nextScan, c.Elapsed+left)
	}
}

// Due returns the event of a timeout that had passed at the last tick, for Record.After.
// Otherwise it returns nil, and has the effect of Watch.
func (c *Clock) Due(r *Record, t Timer) *Event {
	left, e := c.remaining(r, t)
	if c.Unconfirmed(r, t) {
		c.unconfirmed = true
	} else if e == nil || left+c.lag < 0 {
		return e
	}
	c.nextScan = min(c.nextScan, c.Elapsed+left)
	return nil
}

// remaining returns the time from the last tick to the run's next timeout, and its event. The
// event is nil for a run that has not started or has ended.
func (c *Clock) remaining(r *Record, t Timer) (left time.Duration, e *Event) {
	grace := c.resumed + reconnectGrace - c.Elapsed
	switch r.State {
	case status.RunRunning:
		if t.lastActivity <= c.resumed {
			return grace + t.timeout, &timedOut
		}
		return t.lastActivity + t.timeout - c.Elapsed, &timedOut
	case status.RunWaiting:
		for id, q := range r.Questions {
			if q.State != status.QuestionOpen {
				continue
			}
			d := q.ExpiresAt.Sub(c.TickedAt)
			if q.AskedAt.Before(c.resumedAt) { // users could not answer during the disruption
				d = max(d, grace+min(q.ExpiresAt.Sub(q.AskedAt), time.Minute))
			}
			if e == nil || d < left {
				left, e = d, &Event{Kind: EventExpired, Question: id}
			}
		}
	}
	return left, e
}

var timedOut = Event{Kind: EventEnded, State: status.RunTimedOut}
