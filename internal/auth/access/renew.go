package access

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// expiresIn is how long until the time t, at least nothing.
func expiresIn(t, now time.Time) time.Duration { return max(0, t.Sub(now)) }

// armLocked sets the clock for a new grant's renewal, or its end; mu is held.
func (c *Credential) scheduleLocked() {
	g := c.grant
	left := expiresIn(g.Expires, time.Now())
	if g.Expires.IsZero() || left > 2*renewBefore {
		c.scheduleRenewalLocked()
		return
	}
	c.stopTimerLocked()
	c.timer = time.AfterFunc(left, func() { c.expire(g) })
}

// armRenewalLocked sets the clock for the renewal of the grant, if that has an end; mu is
// held.
func (c *Credential) scheduleRenewalLocked() {
	c.stopTimerLocked()
	g := c.grant
	if !g.Expires.IsZero() {
		c.timer = time.AfterFunc(expiresIn(g.Expires.Add(-renewBefore), time.Now()), func() { c.renew(g) })
	}
}

func (c *Credential) stopTimerLocked() {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}

// renewRetry is how long after a renewal that failed in passing the next one is tried.
const renewRetryDelay = time.Second

// renew asks for a later end. If the token itself ends then, the answer is no
// later, and the clock runs on to the end.
func (c *Credential) renew(old *session.Grant) {
	if c.access.dropIfIdle(c) || c.Grant() != old {
		return
	}
	err := c.regrant()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil || c.grant != old {
		return
	}
	left := expiresIn(old.Expires, time.Now())
	var denial *session.Denial
	if final := errors.As(err, &denial) && denial.Final; !final && left > renewRetryDelay {
		c.timer = time.AfterFunc(renewRetryDelay, func() { c.renew(old) })
		return
	}
	c.timer = time.AfterFunc(left, func() { c.expire(old) })
}

// expire ends the browsers whose grant is over.
func (c *Credential) expire(old *session.Grant) {
	if c.access.dropIfIdle(c) || c.Grant() != old {
		return
	}
	c.closeAll(clienterr.CloseExpired())
}

var errNoClient = errors.New("no client is connected")

// regrant asks the callout again with what the grant has now, on behalf of any
// of the browsers.
func (c *Credential) regrant() error {
	clients := c.attachedClients()
	if len(clients) == 0 {
		return errNoClient
	}
	b := clients[0]
	ctx, cancel := c.access.WithLoginTimeout(b.Context())
	defer cancel()
	return c.ensure(ctx, b, b.Login(), requirement{force: true})
}
