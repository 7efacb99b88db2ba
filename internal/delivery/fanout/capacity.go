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
var ErrFull = errors.New("upstream connection has reached its subscription limit")

const (
	// reserved is how many subscriptions are left for what is no topic: answers,
	// elections.
	reserved = 8

	// The alarm goes off at alarmPercent of the limit, and may again below calmPercent.
	alarmPercent = 80
	calmPercent  = 70
)

// room counts what may yet be subscribed to upstream.
type room struct {
	nc  *nats.Conn
	max int // 0: no bound

	mu      sync.Mutex // guards what follows
	opening int        // taken, and not subscribed to yet
	alarmed bool
	full    bool // told since the alarm
}

// alarm is what is to be told of one more that was taken, or was not.
type alarm int

const (
	quiet alarm = iota
	nearlyFull
	nowFull
)

// take takes room for one more. It is false when there is none. So many of those that
// are there give way when they have to.
func (r *room) take(giveWay int) (ok bool, tell alarm) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.max == 0 {
		return true, quiet
	}
	used, usable := r.nc.NumSubscriptions()+r.opening-giveWay, r.max-reserved
	if used*100 < usable*calmPercent {
		r.alarmed, r.full = false, false
	}
	switch {
	case used >= usable:
		if !r.full {
			r.alarmed, r.full = true, true
			return false, nowFull
		}
		return false, quiet
	case used*100 >= usable*alarmPercent && !r.alarmed:
		r.alarmed = true
		tell = nearlyFull
	}
	r.opening++
	return true, tell
}

// opened says that what was taken counts by itself now, or is given up.
func (r *room) opened() {
	if r.max == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.opening--
}

// takeRoomLocked is ErrFull when there is none for one more topic, also not in place of
// one that is only kept; feedSet.mu is held.
func (s *feedSet) takeRoomLocked() error {
	ok, tell := s.room.take(s.kept.Len())
	switch tell {
	case nearlyFull:
		s.opts.Logger.Error("upstream subscriptions are close to the limit: raise max_subscriptions in nats.conf",
			"subscriptions", s.nc.NumSubscriptions(), "limit", s.room.max)
	case nowFull:
		s.opts.Logger.Error("upstream subscription limit reached, rejecting subscriptions to new subjects: raise max_subscriptions in nats.conf",
			"subscriptions", s.nc.NumSubscriptions(), "limit", s.room.max)
	}
	if !ok {
		return ErrFull
	}
	for s.room.exceeded() && s.endKeptLocked() {
	}
	return nil
}

// exceeded is true when there is more than the server allows, with what was taken.
func (r *room) exceeded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.max > 0 && r.nc.NumSubscriptions()+r.opening > r.max-reserved
}
