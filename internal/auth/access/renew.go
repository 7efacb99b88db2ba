package access

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// expiresIn returns the time until t, or 0 if t has passed.
func expiresIn(t, now time.Time) time.Duration { return max(0, t.Sub(now)) }

// scheduleLocked sets the timer to renew a new grant, or to expire it if it is too short to
// renew. c.mu must be held.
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

// scheduleRenewalLocked sets the timer to renew the grant if it has an expiry. c.mu must be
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

// renewRetryDelay is the delay before retrying a renewal that failed transiently.
const renewRetryDelay = time.Second

// renew requests a grant with a later expiry. If the token itself is about to expire, the new
// grant expires at the same time and is not renewed again.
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

// expire closes the clients of an expired grant.
func (c *Credential) expire(old *session.Grant) {
	if c.access.dropIfIdle(c) || c.Grant() != old {
		return
	}
	c.closeAll(clienterr.CloseExpired())
}

var errNoClient = errors.New("no client is connected")

// regrant requests a new grant for the current conversations, on behalf of any attached client.
func (c *Credential) regrant() error {
	b, login := c.anyLogin()
	if b == nil {
		return errNoClient
	}
	ctx, cancel := c.access.WithLoginTimeout(b.Context())
	defer cancel()
	return c.ensure(ctx, b, login, requirement{force: true})
}
