package directory

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxFailing limits the conversations that Slots remembers as failing.
	maxFailing = 1024
	// maxLookupsWhileFailing is half of the fewest workers that the callout has by default.
	maxLookupsWhileFailing = 4
)

var errStillFailing = errors.New("the last lookup of this conversation failed, and others are still in flight")

// Slots limits the concurrent requests to a source, and shares them among conversations. Listings use the
// empty id. It is safe for concurrent use.
type Slots struct {
	fairqueue.Shares[status.ConversationID]

	mu      sync.Mutex                     // guards the fields below
	lookups map[status.ConversationID]int  // in flight, or waiting for a slot
	failing map[status.ConversationID]bool // the last lookup failed
}

// NewSlots returns n slots.
func NewSlots(n int) *Slots {
	return &Slots{
		Shares:  fairqueue.NewShares[status.ConversationID](n),
		lookups: map[status.ConversationID]int{},
		failing: map[status.ConversationID]bool{},
	}
}

// Acquire waits for a slot until ctx ends. Call Release after success.
func (s *Slots) Acquire(ctx context.Context, c status.ConversationID) error {
	if err := s.Shares.Acquire(ctx, c); err != nil {
		return fmt.Errorf("%d requests are already in flight, or half as many for this conversation: %w", s.Limits().Slots, err)
	}
	return nil
}

// Lookup calls lookup in a slot. If the conversation's last lookup failed, all but a few fail at once,
// because their callers hold what other conversations need, such as the workers that decide on logins.
func (s *Slots) Lookup(ctx context.Context, q Query, lookup func(context.Context, Query) (Reply, error)) (Reply, error) {
	c := q.Conversation
	if !s.enter(c) {
		return Reply{}, errStillFailing
	}
	defer s.leave(c)
	if err := s.Acquire(ctx, c); err != nil {
		return Reply{}, err
	}
	defer s.Release(c)
	reply, err := lookup(ctx, q)
	s.record(c, err)
	return reply, err
}

func (s *Slots) enter(c status.ConversationID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failing[c] && s.lookups[c] >= min(maxLookupsWhileFailing, s.Limits().SlotsPerUser) {
		return false
	}
	s.lookups[c]++
	return true
}

func (s *Slots) leave(c status.ConversationID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lookups[c]--
	if s.lookups[c] == 0 {
		delete(s.lookups, c)
	}
}

func (s *Slots) record(c status.ConversationID, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.failing, c)
		return
	}
	if len(s.failing) == maxFailing {
		clear(s.failing)
	}
	s.failing[c] = true
}
