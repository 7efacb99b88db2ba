package fanout

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// maxRestored limits the statuses read by Restore, each of which costs about 5 µs of CPU time.
const maxRestored = 20_000

// pendingRestore is a topic being opened for clients that are expected to resume from pos.
type pendingRestore struct {
	pendingOpen
	pos streampos.Position
	topic.InitialState
}

// restore implements Fanout.Restore.
func (s *upstreamSet) restore(ctx context.Context, positions map[string]streampos.Position) error {
	if s.opts.Keep <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.opts.RepairTimeout)
	defer cancel()
	all := s.reopen(positions)
	err := s.startRestored(ctx, all)
	for _, r := range all {
		if err != nil {
			s.enqueueOpen(r.pendingOpen) // a subscriber may be waiting for it
		}
		s.leave(r.upstream)
	}
	if err != nil {
		return fmt.Errorf("restore %d subjects: %w", len(all), err)
	}
	return nil
}

// reopen subscribes to the subjects that have no upstream yet, as far as the limits allow.
func (s *upstreamSet) reopen(positions map[string]streampos.Position) (all []*pendingRestore) {
	for subject, pos := range positions {
		if _, singleConversation := status.ConversationOf(subject); !singleConversation || !status.CarriesStatuses(subject) {
			continue
		}
		if len(all) == s.opts.MaxKept {
			break
		}
		f, created, err := s.acquire(upstreamKey{subject: subject}, "")
		if err != nil {
			break
		}
		if !created {
			s.leave(f)
			continue
		}
		o, ok := s.subscribe(f, true)
		if !ok {
			s.leave(f)
			continue
		}
		all = append(all, &pendingRestore{pendingOpen: o, pos: pos})
	}
	return all
}

// startRestored starts the topics, with their caches filled with the statuses after their
// positions.
func (s *upstreamSet) startRestored(ctx context.Context, all []*pendingRestore) error {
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
	for batch := range slices.Chunk(all, maxTopicsPerQuery) {
		if err := s.readLastSequences(state, batch); err != nil {
			return err
		}
	}
	from, to := missedRange(all, state)
	stored, err := s.readRange(ctx, from, to)
	if err != nil {
		return err
	}
	current, err := s.rereadState(state)
	if err != nil {
		return err
	}
	started := make([]*upstream, len(all))
	for i, r := range all {
		r.State = current
		r.From = from
		r.Stored = stored[r.upstream.key.subject]
		r.upstream.Start(r.InitialState)
		close(r.upstream.opened)
		started[i] = r.upstream
	}
	s.scheduleInitialChecks(started)
	return nil
}

// readLastSequences reads the last sequences of a batch of topics in one query.
func (s *upstreamSet) readLastSequences(state recovery.StreamState, batch []*pendingRestore) error {
	subjects := make([]string, len(batch))
	for i, r := range batch {
		subjects[i] = r.upstream.key.subject
	}
	last, upTo, err := s.positions(state, subjects)
	if err != nil {
		return err
	}
	for _, r := range batch {
		r.Last = r.upstream.FilterSequences(last)
		r.UpTo = upTo
	}
	return nil
}

// missedRange returns the range of stream sequences that contains the missed statuses, limited
// to the newest maxRestored. It returns zeros if nothing was missed.
func missedRange(all []*pendingRestore, state recovery.StreamState) (from, to uint64) {
	for _, r := range all {
		if state.Starts.Renew(r.pos).Epoch != state.Epoch {
			continue // replayed from the stream, with a truncation notice
		}
		for subject, seq := range r.Last {
			if known := max(r.pos.After, r.pos.Seen[subject]); seq > known {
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

// readRange reads the sequences [from, to] and indexes the statuses by subject and by
// conversation wildcard.
func (s *upstreamSet) readRange(ctx context.Context, from, to uint64) (map[string][]recovery.StoredStatus, error) {
	bySubject := map[string][]recovery.StoredStatus{}
	for next := from; from > 0 && next <= to; {
		page, err := s.shared.Reader.Range(ctx, next, math.MaxInt)
		if err != nil {
			return nil, err
		}
		if len(page) == 0 {
			return nil, recovery.ErrReplicaBehind
		}
		for _, st := range page {
			bySubject[st.Subject] = append(bySubject[st.Subject], st)
			if c, ok := status.ConversationOf(st.Subject); ok {
				wildcard := status.ConversationSubjects(c)
				bySubject[wildcard] = append(bySubject[wildcard], st)
			}
		}
		next = page[len(page)-1].Sequence + 1
	}
	return bySubject, nil
}
