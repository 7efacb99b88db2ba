package fanout

import (
	"errors"
	"sync"

	"github.com/nats-io/nats.go"
)

// The server limits the subscriptions of a connection (the account's max_subscriptions). When
// the limit is exceeded, nats-server 2.15.2 sends "maximum subscriptions exceeded" and
// continues, without naming the subscription or reporting anything before the PONG. The fan-out
// therefore counts its subscriptions and rejects new ones before the server would. If the
// server still rejects one, because of this limit or a missing permission, the fan-out
// identifies it by listing the server's subscriptions.

// Interest identifies an upstream subscription on the server.
type Interest struct{ Subject, Queue string }

// ErrUpstreamLimit is returned when the server allows no more subscriptions.
var ErrUpstreamLimit = errors.New("upstream connection has reached its subscription limit")

const (
	// reservedSubscriptions is the number of subscriptions set aside for other uses than
	// topics, such as replies and election advisories.
	reservedSubscriptions = 8

	// An alarm is logged at alarmPercent of the limit, and is re-armed below alarmResetPercent.
	alarmPercent      = 80
	alarmResetPercent = 70
)

// capacity tracks the connection's subscriptions against the server's limit.
type capacity struct {
	nc  *nats.Conn
	max int // 0 means unlimited

	mu         sync.Mutex // guards the fields below
	reserved   int        // reserved but not yet subscribed
	alarmed    bool
	loggedFull bool // alarmFull was returned since the last reset
}

// capacityAlarm is the alarm to log after a reservation attempt.
type capacityAlarm int

const (
	alarmNone capacityAlarm = iota
	alarmNearlyFull
	alarmFull
)

// reserve reserves one subscription and reports whether it succeeded. evictable is the number
// of existing subscriptions that can be closed to free capacity.
func (c *capacity) reserve(evictable int) (ok bool, alarm capacityAlarm) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.max == 0 {
		return true, alarmNone
	}
	used := c.nc.NumSubscriptions() + c.reserved - evictable
	usable := c.max - reservedSubscriptions
	if used*100 < usable*alarmResetPercent {
		c.alarmed = false
		c.loggedFull = false
	}
	switch {
	case used >= usable:
		if !c.loggedFull {
			c.alarmed = true
			c.loggedFull = true
			return false, alarmFull
		}
		return false, alarmNone
	case used*100 >= usable*alarmPercent && !c.alarmed:
		c.alarmed = true
		alarm = alarmNearlyFull
	}
	c.reserved++
	return true, alarm
}

// releaseReservation ends a reservation after its subscription has been created or has failed.
func (c *capacity) releaseReservation() {
	if c.max == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reserved--
}

// reserveCapacityLocked reserves a subscription for a new topic, evicting idle topics if
// necessary. It returns ErrUpstreamLimit if that is not enough. upstreamSet.mu must be held.
func (s *upstreamSet) reserveCapacityLocked() error {
	ok, alarm := s.capacity.reserve(s.idle.Len())
	switch alarm {
	case alarmNearlyFull:
		s.opts.Logger.Error("upstream subscriptions are close to the limit: raise max_subscriptions in nats.conf",
			"subscriptions", s.nc.NumSubscriptions(), "limit", s.capacity.max)
	case alarmFull:
		s.opts.Logger.Error("upstream subscription limit reached, rejecting subscriptions to new subjects: raise max_subscriptions in nats.conf",
			"subscriptions", s.nc.NumSubscriptions(), "limit", s.capacity.max)
	}
	if !ok {
		return ErrUpstreamLimit
	}
	for s.capacity.exceeded() && s.evictOldestIdleLocked() {
	}
	return nil
}

// exceeded reports whether the subscriptions and reservations together exceed the usable limit.
func (c *capacity) exceeded() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.max > 0 && c.nc.NumSubscriptions()+c.reserved > c.max-reservedSubscriptions
}
