package topic

import (
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// Position returns the position of the topic's live receivers. ok is false if the topic is not
// resumable.
func (t *Topic) Position() (p streampos.Position, ok bool) {
	if t.IsResumable() {
		return t.tracker.Position(), true
	}
	return streampos.Position{}, false
}

// InitialState is the state of the stream when a topic starts.
type InitialState struct {
	State  recovery.StreamState    // read after the other fields
	Last   map[string]uint64       // last sequence of each of the topic's subjects
	UpTo   uint64                  // sequence up to which Last is complete
	From   uint64                  // if not 0, the sequence from which Stored is complete
	Stored []recovery.StoredStatus // statuses to put in the replay cache
}

// Start sets the initial position of a resumable topic and delivers the messages that have been
// buffered until then.
func (t *Topic) Start(b InitialState) {
	t.order.Lock()
	t.tracker.SetEpoch(b.State.Epoch)
	t.starts.Store(b.State.Starts)
	t.closeGapLocked(&recovery.Gap{Last: b.Last, UpTo: b.UpTo})
	t.startCacheLocked(b)
	waiting := len(t.waiting) > 0 || t.needsCheck
	t.recovering = waiting
	t.order.Unlock()
	if waiting {
		t.shared.Go(t.recoverGaps)
	}
}

// IsFromOtherEpoch reports whether the topic's positions belong to another epoch than the
// state's. A topic that did not read the stream when it started adopts that epoch.
func (t *Topic) IsFromOtherEpoch(state recovery.StreamState) bool {
	epoch := state.Epoch
	if t.tracker.IsResumable() {
		return t.tracker.Epoch() != "" && t.tracker.Epoch() != epoch
	}
	t.order.Lock()
	defer t.order.Unlock()
	if t.tracker.Epoch() == "" {
		t.tracker.SetEpoch(epoch)
		t.starts.Store(state.Starts)
	}
	return t.tracker.Epoch() != epoch
}

// Retire ends every subscription with the given reason. The topic must no longer be reachable
// by new subscribers.
func (t *Topic) Retire(reason string) {
	t.mu.Lock()
	t.retired = true // rejects callers that looked the topic up earlier
	t.mu.Unlock()
	t.order.Lock()
	all := t.clear()
	t.order.Unlock()
	for _, s := range all {
		t.upstream.Leave()
		s.end(reason)
	}
}
