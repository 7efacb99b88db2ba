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

// stateFresh is for how long the stream's state is taken for the one of now.
const stateTTL = time.Second

// errStateUnavailable says that nothing can be known of any topic at the moment: the server is away,
// or the stream has no leader, and nobody says how it is.
var errStateUnavailable = errors.New("stream state is unavailable")

// streamState is the stream's state as it was last read. Safe for concurrent use.
type stateCache struct {
	stale atomic.Bool // it is not the one of now, however young

	mu        sync.Mutex           // guards what follows; held while the stream is asked
	last      recovery.StreamState // zero when that failed
	err       error
	readAt    time.Time
	lastValid recovery.StreamState // the last one that was not an error
}

// state is the stream's of a second ago at most. An error counts as long: who asks does
// without.
func (s *upstreamSet) state() (recovery.StreamState, error) {
	s.stream.mu.Lock()
	defer s.stream.mu.Unlock()
	if !s.stream.stale.Load() && time.Since(s.stream.readAt) < stateTTL {
		return s.stream.last, s.stream.err
	}
	return s.readStateLocked()
}

// readState asks the stream now.
func (s *upstreamSet) readState() (recovery.StreamState, error) {
	s.stream.mu.Lock()
	defer s.stream.mu.Unlock()
	return s.readStateLocked()
}

func (s *upstreamSet) readStateLocked() (recovery.StreamState, error) {
	// Whoever asks first asks for others too, and may leave meanwhile.
	ctx, cancel := context.WithTimeout(s.shared.Context, s.opts.RepairTimeout)
	defer cancel()
	s.stream.stale.Store(false)
	last, err := s.shared.Reader.State(ctx)
	if err == nil {
		if prev := s.stream.lastValid.Epoch; prev != "" && prev != last.Epoch {
			s.newest.Store(last.Last) // what was heard is of another stream
		}
		s.stream.lastValid = last
	} else {
		err = fmt.Errorf("%w: %w", errStateUnavailable, err)
	}
	s.stream.last, s.stream.err, s.stream.readAt = last, err, time.Now()
	return last, err
}

// stateChanged marks the cached stream state as stale, for example after a leader change: the
// new leader may have messages that the old one stored but did not republish.
func (s *upstreamSet) stateChanged() { s.stream.stale.Store(true) }

// currentPositions returns what Repair.LastSequences does, up to where the stream is now at least.
func (s *upstreamSet) currentPositions(subjects []string) (last map[string]uint64, upTo uint64, err error) {
	state, err := s.state()
	if err != nil {
		return nil, 0, err
	}
	return s.positions(state, subjects)
}

// positions is Positions for a state that is known. Any replica answers, and one that lags
// behind does not know of what is missing.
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

// lastState is state, or what the stream said last, not fresh, while it says nothing:
// without a leader it is read all the same, and nothing is stored meanwhile.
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

// unsaid is the state of a stream that says nothing, and is read up to the sequence. What
// it has dropped is not known, so nothing that it holds is.
func assumedState(lastValid recovery.StreamState, upTo uint64) recovery.StreamState {
	return recovery.StreamState{Epoch: lastValid.Epoch, First: upTo + 1, Last: upTo, PerSubject: lastValid.PerSubject}
}

// errMadeAnew says that what was read is of two streams.
var errStreamRecreated = errors.New("stream was re-created")

// stateSince reads the stream's state once more, behind what was read since before.
func (s *upstreamSet) rereadState(before recovery.StreamState) (recovery.StreamState, error) {
	current, err := s.readState()
	if err == nil && current.Epoch != before.Epoch {
		err = errStreamRecreated
	}
	return current, err
}

// recallable is the stream's state, by which what is remembered is judged; false when that
// is not known, or not enough.
func (s *upstreamSet) stateForCache() (recovery.StreamState, bool) {
	if s.cacheDisabled.Load() {
		return recovery.StreamState{}, false
	}
	state, err := s.state()
	return state, err == nil
}

// distrust has nothing served from memory any more, as what is deleted is not heard of. It
// is false when that was so before.
func (s *upstreamSet) disableCache() bool { return !s.cacheDisabled.Swap(true) }
