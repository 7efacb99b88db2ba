package fanout

import (
	"errors"
	"sync"

	"github.com/nats-io/nats.go"
)

// The server allows a connection so many subscriptions (max_subscriptions of the
// account), and says of one too many neither which it is nor anything before the PONG:
// nats-server 2.15.2 sends "maximum subscriptions exceeded", and goes on. So the fan-out
// counts, and refuses before the server does. What it refuses all the same, for this
// reason or for want of permission, is found out by asking it what it has.

// Interest is one upstream subscription as the server has it.
type Interest struct{ Subject, Queue string }

// ErrFull is returned when the server allows no further subscription.
var ErrUpstreamLimit = errors.New("upstream connection has reached its subscription limit")

const (
	// reserved is how many subscriptions are left for what is no topic: answers,
	// elections.
	reservedSubscriptions = 8

	// The alarm goes off at alarmPercent of the limit, and may again below calmPercent.
	alarmPercent      = 80
	alarmResetPercent = 70
)

// room counts what may yet be subscribed to upstream.
type capacity struct {
	nc  *nats.Conn
	max int // 0: no bound

	mu         sync.Mutex // guards what follows
	reserved   int        // taken, and not subscribed to yet
	alarmed    bool
	loggedFull bool // told since the alarm
}

// alarm is what is to be told of one more that was taken, or was not.
type capacityAlarm int

const (
	alarmNone capacityAlarm = iota
	alarmNearlyFull
	alarmFull
)

// take takes room for one more. It is false when there is none. So many of those that
// are there give way when they have to.
func (r *capacity) reserve(evictable int) (ok bool, alarm capacityAlarm) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.max == 0 {
		return true, alarmNone
	}
	used, usable := r.nc.NumSubscriptions()+r.reserved-evictable, r.max-reservedSubscriptions
	if used*100 < usable*alarmResetPercent {
		r.alarmed, r.loggedFull = false, false
	}
	switch {
	case used >= usable:
		if !r.loggedFull {
			r.alarmed, r.loggedFull = true, true
			return false, alarmFull
		}
		return false, alarmNone
	case used*100 >= usable*alarmPercent && !r.alarmed:
		r.alarmed = true
		alarm = alarmNearlyFull
	}
	r.reserved++
	return true, alarm
}

// opened says that what was taken counts by itself now, or is given up.
func (r *capacity) releaseReservation() {
	if r.max == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reserved--
}

// takeRoomLocked is ErrFull when there is none for one more topic, also not in place of
// one that is only kept; feedSet.mu is held.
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

// exceeded is true when there is more than the server allows, with what was taken.
func (r *capacity) exceeded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.max > 0 && r.nc.NumSubscriptions()+r.reserved > r.max-reservedSubscriptions
}
