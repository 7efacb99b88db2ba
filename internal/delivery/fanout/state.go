package fanout

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
)

// stateTTL is how long the stream state is cached.
const stateTTL = time.Second

// errStateUnavailable means that no topic can be opened or checked at the moment, because the
// server is unreachable or the stream has no leader.
var errStateUnavailable = errors.New("stream state is unavailable")

// stateCache holds the last stream state that was read. It is safe for concurrent use.
type stateCache struct {
	stale atomic.Bool // forces a reload regardless of age
	// replaced is true from when a state shows a restored backup until the replay caches are cleared.
	replaced atomic.Bool

	mu        sync.Mutex           // guards the fields below; held during the request
	last      recovery.StreamState // zero if err is set
	err       error
	readAt    time.Time
	lastValid recovery.StreamState // result of the last successful read
}

// state returns the stream state, which is at most stateTTL old. Errors are cached for as long.
func (s *upstreamSet) state() (recovery.StreamState, error) {
	s.stream.mu.Lock()
	defer s.stream.mu.Unlock()
	if !s.stream.stale.Load() && time.Since(s.stream.readAt) < stateTTL {
		return s.stream.last, s.stream.err
	}
	return s.readStateLocked()
}

// readState reads the stream state, bypassing the cache.
func (s *upstreamSet) readState() (recovery.StreamState, error) {
	s.stream.mu.Lock()
	defer s.stream.mu.Unlock()
	return s.readStateLocked()
}

func (s *upstreamSet) readStateLocked() (recovery.StreamState, error) {
	// Use the fan-out's context, because the result is shared and the first caller may leave.
	ctx, cancel := context.WithTimeout(s.shared.Context, s.opts.RepairTimeout)
	defer cancel()
	s.stream.stale.Store(false)
	last, err := s.shared.Reader.State(ctx)
	s.contact.noteRead(last, err)
	if err == nil {
		if prev := s.stream.lastValid.Epoch; prev != "" && prev != last.Epoch {
			s.newest.Store(last.Last) // the previous value belongs to the old stream
		}
		if prev := s.stream.lastValid; prev.Epoch != "" && !prev.Created.Equal(last.Created) {
			s.stream.replaced.Store(true)
		}
		s.stream.lastValid = last
	} else {
		err = fmt.Errorf("%w: %w", errStateUnavailable, err)
	}
	s.stream.last = last
	s.stream.err = err
	s.stream.readAt = time.Now()
	return last, err
}

// stateChanged marks the cached stream state as stale, for example after a leader change: the
// new leader may have messages that the old one stored but did not republish.
func (s *upstreamSet) stateChanged() { s.stream.stale.Store(true) }

// currentPositions returns the result of StreamReader.LastSequences, at least as recent as the
// cached stream state.
func (s *upstreamSet) currentPositions(subjects []string) (last map[string]uint64, upTo uint64, err error) {
	state, err := s.state()
	if err != nil {
		return nil, 0, err
	}
	return s.positions(state, subjects)
}

// positions reads the last sequences of the subjects, retrying until the reply has caught up
// with state. Any replica may reply, and a lagging one would hide missing statuses.
func (s *upstreamSet) positions(state recovery.StreamState, subjects []string) (last map[string]uint64, upTo uint64, err error) {
	for failures := 1; ; failures++ {
		ctx, cancel := context.WithTimeout(s.shared.Context, s.opts.RepairTimeout)
		last, upTo, err = s.shared.Reader.LastSequences(ctx, subjects...)
		cancel()
		switch {
		case err != nil:
			return nil, 0, err
		case upTo >= state.Last:
			s.observeSequence(upTo)
			return last, upTo, nil
		case failures >= s.opts.RepairAttempts:
			return nil, 0, recovery.ErrReplicaBehind
		}
		s.shared.Backoff(s.shared.Context.Done(), failures)
	}
}

// lastState is like state, but falls back to the last valid state, with fresh set to false. A
// stream without a leader reports no state, but can still be read and stores nothing new.
func (s *upstreamSet) lastState() (last recovery.StreamState, fresh bool, err error) {
	if last, err = s.state(); err == nil {
		return last, true, nil
	}
	s.stream.mu.Lock()
	defer s.stream.mu.Unlock()
	if s.stream.lastValid.Epoch == "" {
		return recovery.StreamState{}, false, err
	}
	return s.stream.lastValid, false, nil
}

// assumedState returns a conservative state for a stream that was read up to upTo since it last
// reported one. It treats the stream as empty, because what retention has removed is unknown.
func assumedState(lastValid recovery.StreamState, upTo uint64) recovery.StreamState {
	return recovery.StreamState{Epoch: lastValid.Epoch, Starts: lastValid.Starts, First: upTo + 1, Last: upTo, PerSubject: lastValid.PerSubject}
}

// errStreamRecreated means that the epoch changed between two reads.
var errStreamRecreated = errors.New("stream was re-created")

// rereadState reads the stream state again, and fails if the epoch differs from that of before.
func (s *upstreamSet) rereadState(before recovery.StreamState) (recovery.StreamState, error) {
	current, err := s.readState()
	if err == nil && current.Epoch != before.Epoch {
		err = errStreamRecreated
	}
	return current, err
}

// stateForCache returns the stream state against which cached statuses are validated. It
// returns false if the state is unavailable or the cache is disabled.
func (s *upstreamSet) stateForCache() (recovery.StreamState, bool) {
	if s.cacheDisabled.Load() {
		return recovery.StreamState{}, false
	}
	state, err := s.state()
	return state, err == nil && !s.stream.replaced.Load() && !s.opts.MayLackDeletions()
}

// disableCache stops serving from the replay cache, because deletions cannot be observed. It
// returns false if the cache was already disabled.
func (s *upstreamSet) disableCache() bool { return !s.cacheDisabled.Swap(true) }
