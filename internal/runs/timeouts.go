package runs

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// reconnectGrace is added to timeouts after a disruption, so that workers can reconnect.
	reconnectGrace = 3 * time.Second
	// maxStep is the most that a clock advances from one tick to the next.
	maxStep = 2 * tickInterval
	// scanInterval is the longest time between two checks of all open runs.
	scanInterval = time.Second
)

// clock measures worker inactivity. It does not advance while the process is stalled, because
// heartbeats are then waiting in buffers.
type clock struct {
	elapsed   time.Duration // reading at the last tick
	tickedAt  time.Time
	resumed   time.Duration // end of the latest disruption
	resumedAt time.Time
	stalledAt time.Time // end of the latest stall
	// lag is how long before the last tick all nodes were last known to be connected. A timeout
	// since then is not applied yet, because a partition may be its cause.
	lag      time.Duration
	nextScan time.Duration // no timeout is due before this
}

func (c *clock) at(now time.Time) time.Duration {
	return c.elapsed + min(now.Sub(c.tickedAt), maxStep)
}

func (c *clock) advance(now time.Time, disrupted bool) {
	if now.Sub(c.tickedAt) > time.Second {
		c.stalledAt, disrupted = now, true
	}
	c.elapsed, c.tickedAt = c.at(now), now
	if disrupted {
		c.resumed, c.resumedAt = c.elapsed, now
	}
}

// remaining returns the time from the last tick to the run's next timeout, and its event. The
// event is nil for a run that has not started or has ended.
func (c *clock) remaining(r *run) (left time.Duration, e *event) {
	grace := c.resumed + reconnectGrace - c.elapsed
	switch r.rec.State {
	case status.RunRunning:
		if r.lastActivity <= c.resumed {
			return grace + r.timeout, &timedOut
		}
		return r.lastActivity + r.timeout - c.elapsed, &timedOut
	case status.RunWaiting:
		for id, q := range r.rec.Questions {
			if q.State != status.QuestionOpen {
				continue
			}
			d := q.ExpiresAt.Sub(c.tickedAt)
			if q.AskedAt.Before(c.resumedAt) { // users could not answer during the disruption
				d = max(d, grace+min(q.ExpiresAt.Sub(q.AskedAt), time.Minute))
			}
			if e == nil || d < left {
				left, e = d, &event{Kind: eventExpired, Question: id}
			}
		}
	}
	return left, e
}

var timedOut = event{Kind: eventEnded, State: status.RunTimedOut}

// due returns the event of a timeout that had passed at the last tick, if any.
func (c *clock) due(r *run) *event {
	if left, e := c.remaining(r); left+c.lag < 0 {
		return e
	}
	return nil
}

// recordHeartbeat records that the run's worker is alive.
func (c *clock) recordHeartbeat(r *run, now time.Time) {
	r.lastHeartbeat = now
	c.recordActivity(r, now)
}

// recordActivity restarts the run's timeout.
func (c *clock) recordActivity(r *run, now time.Time) {
	r.lastActivity = c.at(now) + 1 // +1 orders it after a disruption that ended at the same reading
	c.nextScan = min(c.nextScan, r.lastActivity+r.timeout)
}

// checkTimeouts schedules maintenance for the runs that have timed out. The caller must hold
// mu.
func (o *owner) checkTimeouts(contact time.Time) {
	if o.lag = 0; !contact.IsZero() {
		o.lag = max(o.tickedAt.Sub(contact), 0)
	}
	if o.elapsed < o.nextScan {
		return
	}
	next := scanInterval
	for r := range o.open {
		switch left, e := o.remaining(r); {
		case e == nil:
		case left+o.lag < 0:
			o.scheduleMaintenance(r)
		default:
			next = min(next, left)
		}
	}
	o.nextScan = o.elapsed + next
}
