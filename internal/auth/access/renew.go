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
func (c *Credential) armLocked() {
	g := c.grant
	left := expiresIn(g.Expires, time.Now())
	if g.Expires.IsZero() || left > 2*renewLead {
		c.armRenewalLocked()
		return
	}
	c.stopClockLocked()
	c.timer = time.AfterFunc(left, func() { c.expire(g) })
}

// armRenewalLocked sets the clock for the renewal of the grant, if that has an end; mu is
// held.
func (c *Credential) armRenewalLocked() {
	c.stopClockLocked()
	g := c.grant
	if !g.Expires.IsZero() {
		c.timer = time.AfterFunc(expiresIn(g.Expires.Add(-renewLead), time.Now()), func() { c.renew(g) })
	}
}

func (c *Credential) stopClockLocked() {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}

// renewRetry is how long after a renewal that failed in passing the next one is tried.
const renewRetry = time.Second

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
	if final := errors.As(err, &denial) && denial.Final; !final && left > renewRetry {
		c.timer = time.AfterFunc(renewRetry, func() { c.renew(old) })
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

var errNoBrowser = errors.New("no client is connected")

// regrant asks the callout again with what the grant has now, on behalf of any
// of the browsers.
func (c *Credential) regrant() error {
	browsers := c.attached()
	if len(browsers) == 0 {
		return errNoBrowser
	}
	b := browsers[0]
	ctx, cancel := c.access.Patience(b.Context())
	defer cancel()
	return c.ensure(ctx, b, b.Login(), need{fresh: true})
}
