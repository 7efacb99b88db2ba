package fanout

import (
	"context"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// maxRestored bounds how much of the stream is read back: some 5 µs of the processor
// each.
const maxRestored = 20_000

// restoring is a topic that is opened for those who will come back, to a place.
type restoring struct {
	opening
	place streampos.Position
	topic.Beginning
}

// restore opens the feeds of the subjects and keeps them, as if their last receivers had
// just left, who were at the places. What these have missed is read once for all of them.
func (s *feedSet) restore(ctx context.Context, places map[string]streampos.Position) error {
	if s.opts.Keep <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.opts.RepairTimeout)
	defer cancel()
	all := s.reopen(places)
	err := s.readBack(ctx, all)
	for _, r := range all {
		if err != nil {
			s.openSoon(r.opening) // somebody may be waiting for it
		}
		s.leave(r.topic)
	}
	if err != nil {
		return fmt.Errorf("restore %d subjects: %w", len(all), err)
	}
	return nil
}

// reopen subscribes to what nobody has subscribed to yet, as long as there is room.
func (s *feedSet) reopen(places map[string]streampos.Position) (all []*restoring) {
	for subject, place := range places {
		if _, whole := status.ConversationOf(subject); !whole || !status.CarriesStatuses(subject) {
			continue
		}
		if len(all) == s.opts.MaxKept {
			break
		}
		f, created, err := s.acquire(key{subject: subject}, "")
		if err != nil {
			break
		}
		if !created {
			s.leave(f)
			continue
		}
		o, ok := s.subscribe(f)
		if !ok {
			s.leave(f)
			continue
		}
		all = append(all, &restoring{opening: o, place: place})
	}
	return all
}

// readBack begins all of them, with what was stored behind their places.
func (s *feedSet) readBack(ctx context.Context, all []*restoring) error {
	if len(all) == 0 {
		return nil
	}
	if err := s.nc.FlushWithContext(ctx); err != nil {
		return err
	}
	state, err := s.readState()
	if err != nil {
		return err
	}
	for some := range slices.Chunk(all, askTogether) {
		if err := s.findLast(state, some); err != nil {
			return err
		}
	}
	from, to := missedBy(all, state.Epoch)
	stored, err := s.readRange(ctx, from, to)
	if err != nil {
		return err
	}
	now, err := s.stateSince(state)
	if err != nil {
		return err
	}
	begun := make([]*feed, len(all))
	for i, r := range all {
		r.State, r.From, r.Stored = now, from, stored[r.topic.key.subject]
		r.topic.Begin(r.Beginning)
		close(r.topic.opened)
		begun[i] = r.topic
	}
	s.checkBegun(begun)
	return nil
}

// findLast reads the newest sequences of some topics at once.
func (s *feedSet) findLast(state recovery.StreamState, some []*restoring) error {
	subjects := make([]string, len(some))
	for i, r := range some {
		subjects[i] = r.topic.key.subject
	}
	last, upTo, err := s.positions(state, subjects)
	if err != nil {
		return err
	}
	for _, r := range some {
		r.Last, r.UpTo = r.topic.Own(last), upTo
	}
	return nil
}

// missedBy is the part of the stream in which somebody misses something; 0 for none.
func missedBy(all []*restoring, epoch string) (from, to uint64) {
	for _, r := range all {
		if r.place.Epoch != epoch {
			continue // everything there is: from the stream, with a word
		}
		for subject, seq := range r.Last {
			if known := max(r.place.After, r.place.Seen[subject]); seq > known {
				to = max(to, seq)
				if from == 0 {
					from = known + 1
				}
				from = min(from, known+1)
			}
		}
	}
	return max(from, to-min(to, maxRestored-1)), to
}

// readRange reads the stream from from to to, and returns it by subject and by
// conversation.
func (s *feedSet) readRange(ctx context.Context, from, to uint64) (map[string][]recovery.Stored, error) {
	by := map[string][]recovery.Stored{}
	for next := from; from > 0 && next <= to; {
		page, err := s.shared.Repair.Range(ctx, next)
		if err != nil {
			return nil, err
		}
		if len(page) == 0 {
			return nil, recovery.ErrBehind
		}
		for _, st := range page {
			by[st.Subject] = append(by[st.Subject], st)
			if c, ok := status.ConversationOf(st.Subject); ok {
				all := status.ConversationSubjects(c)
				by[all] = append(by[all], st)
			}
		}
		next = page[len(page)-1].Sequence + 1
	}
	return by, nil
}
