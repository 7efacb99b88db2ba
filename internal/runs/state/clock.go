package state

import (
	"math"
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
	// A tick that is more than minStall late shows a stall. One of more than maxStall is a disruption.
	minStall = time.Second
	maxStall = 10 * time.Second

	// Never is the time until the next timeout of a run that has none.
	Never time.Duration = math.MaxInt64
)

// Clock measures worker inactivity, from the times that it is given. It does not advance while
// the process is stalled, because heartbeats are then waiting in buffers.
type Clock struct {
	Elapsed   time.Duration // reading at the last tick
	TickedAt  time.Time
	StalledAt time.Time // end of the latest stall
	// NeedsConfirmation holds the timeout of a running run back until Timer.Confirm covers it.
	NeedsConfirmation bool

	stall     time.Duration // length of the latest stall, or 0 if it was a disruption
	resumed   time.Duration // end of the latest disruption
	resumedAt time.Time
	// lag is how long before the last tick all nodes were last known to be connected. A timeout
	// since then is not applied yet, because a partition may be its cause.
	lag time.Duration
}

// Timer is the timeout of one run.
type Timer struct {
	timeout, queueTimeout time.Duration
	lastActivity          time.Duration // a reading of the Clock
	confirmed             time.Duration // see Confirm
}

// Confirm records that the timer reflects every message that had reached any node by a reading of
// the Clock.
func (t *Timer) Confirm(reading time.Duration) { t.confirmed = max(t.confirmed, reading) }

// SetTimeout takes the timeouts from the run's record.
func (t *Timer) SetTimeout(r *Record) {
	t.timeout = durationOr(r.Timeout, defaultTimeout)
	t.queueTimeout = durationOr(r.QueueTimeout, t.timeout)
}

func (c *Clock) at(now time.Time) time.Duration {
	return c.Elapsed + min(now.Sub(c.TickedAt), maxStep)
}

// Advance records a tick. disrupted means that the server may be blocking heartbeats. contact is
// when all other nodes were last known to be connected, or zero without other nodes.
func (c *Clock) Advance(now time.Time, disrupted bool, contact time.Time) {
	switch gap := now.Sub(c.TickedAt); {
	case gap > maxStall:
		c.StalledAt = now
		c.stall = 0
		disrupted = true
	case gap > minStall:
		c.StalledAt = now
		c.stall = gap
	}
	c.Elapsed = c.at(now)
	c.TickedAt = now
	if disrupted {
		c.resumed = c.Elapsed
		c.resumedAt = now
	}
	c.lag = 0
	if !contact.IsZero() {
		c.lag = max(now.Sub(contact), 0)
	}
}

// Restart restarts a run's timeout, and returns its length.
func (c *Clock) Restart(t *Timer, now time.Time) time.Duration {
	t.lastActivity = c.at(now) + 1 // +1 orders it after a disruption that ended at the same reading
	return t.timeout
}

// Heard is like Restart, for a sign of life some time ago. It never shortens the timeout.
func (c *Clock) Heard(t *Timer, now time.Time, ago time.Duration) {
	t.lastActivity = max(t.lastActivity, c.at(now)-ago)
}

// Unconfirmed reports whether a run's timeout waits only for Timer.Confirm.
func (c *Clock) Unconfirmed(r *Record, t Timer) bool {
	if !c.NeedsConfirmation || !r.needsWorker() {
		return false
	}
	left := c.UntilSilent(t)
	return left+c.lag < 0 && c.Elapsed+left >= t.confirmed
}

// Silent reports whether a run's worker has used up more than half of its timeout. Workers send a
// heartbeat every third of it, so a silent worker has missed at least one.
func (c *Clock) Silent(r *Record, t Timer) bool {
	return r.needsWorker() && c.UntilSilent(t)+c.lag < t.timeout/2
}

// Due returns the event of a timeout that had passed at the last tick, for Record.After. Otherwise
// it returns nil. left is the time from that tick to the timeout. It is negative if a timeout is
// held back, and Never if the run has none.
func (c *Clock) Due(r *Record, t Timer, f Family) (e *Event, left time.Duration) {
	left, e = c.remaining(r, t, f)
	if e == nil {
		return nil, Never
	}
	left = c.afterStall(left)
	if left+c.lag >= 0 || c.Unconfirmed(r, t) {
		return nil, left
	}
	return e, left
}

// afterStall postpones a timeout near the latest stall, so that the requests which waited get as long
// as the stall took. An earlier timeout stays due, so a series of stalls cannot postpone it for ever.
func (c *Clock) afterStall(left time.Duration) time.Duration {
	if since := c.TickedAt.Sub(c.StalledAt); since < c.stall && left > -since-c.stall {
		return max(left, c.stall-since)
	}
	return left
}

// remaining returns the time from the last tick to the run's next timeout, and its event. The
// event is nil if the run has none.
func (c *Clock) remaining(r *Record, t Timer, f Family) (left time.Duration, event *Event) {
	switch {
	case r.Released && r.returnsToQueue(f):
		left = c.UntilSilent(t)
		event = r.queueEvent(true, f)
	case r.needsWorker() && r.CancelledWaiting && f.OpenSteps == 0: // its worker had left
		left = c.UntilSilent(t)
		event = new(r.endWithoutWorker())
	case r.needsWorker():
		left = c.UntilSilent(t)
		event = &timedOut
	case r.Queued && r.State == status.RunRunning && f.OpenSteps == 0:
		since := latest(r.QueuedAt, r.RetryAt, f.LastStepEnd)
		left = c.untilDeadline(since, since.Add(t.queueTimeout))
		event = &timedOut
		if r.Error != nil {
			event = &Event{Kind: EventEnded, State: status.RunTimedOut, Error: r.Error}
		}
	}
	for id, q := range r.Questions {
		if q.State != status.QuestionOpen {
			continue
		}
		if d := c.untilDeadline(q.AskedAt, q.ExpiresAt); event == nil || d < left {
			left = d
			event = &Event{Kind: EventExpired, Question: id}
		}
	}
	return left, event
}

func (c *Clock) grace() time.Duration { return c.resumed + reconnectGrace - c.Elapsed }

// UntilSilent returns the time until the worker has been silent for its timeout.
func (c *Clock) UntilSilent(t Timer) time.Duration {
	if t.lastActivity <= c.resumed {
		return c.grace() + t.timeout
	}
	return t.lastActivity + t.timeout - c.Elapsed
}

// untilDeadline returns the time until a wait for a user or a worker ends. They get more time after
// a disruption, during which they could not arrive.
func (c *Clock) untilDeadline(since, deadline time.Time) time.Duration {
	left := deadline.Sub(c.TickedAt)
	if since.Before(c.resumedAt) {
		return max(left, c.grace()+min(deadline.Sub(since), time.Minute))
	}
	return left
}

var timedOut = Event{Kind: EventEnded, State: status.RunTimedOut}
