package fanout

import (
	"fmt"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// The stream can be deleted and re-created while the fan-out runs, by another node or by an
// operator. Its sequences then restart, and new statuses would be dropped as duplicates. All
// topics of the old stream are therefore ended. A client that reconnects has a position from
// the old epoch and is notified of the gap.
//
// A new start ends them too, because their clients must learn its epoch. That happens to a node that
// keeps running while those with the stream restart. The clients' positions are judged when they resume.
//
// A restored backup may keep the epoch. The topics then go on, because the sequences do, but their
// replay caches have statuses that the restore has undone.

// CheckEpoch ends the topics that belong to an earlier instance of the stream. It runs once per
// second by default; a caller that knows that the stream was re-created can call it directly.
func (f *Fanout) CheckEpoch() { f.checkEpoch() }

// Starts returns the stream's list of starts, or nil if it is unknown.
func (f *Fanout) Starts() *streampos.Starts {
	state, _, _ := f.set.lastState()
	return state.Starts
}

// checkEpoch returns the state that it has read, which is zero if it is unavailable.
func (f *Fanout) checkEpoch() recovery.StreamState {
	purged := f.set.agePurges()
	state, err := f.set.readState()
	if err != nil || state.Epoch == "" {
		return recovery.StreamState{} // the periodic checks log a stream that is unavailable
	}
	if f.set.stream.replaced.Load() {
		f.set.suspendCaches("")
		f.set.stream.replaced.Store(false)
	}
	f.set.resumeCaches(purged, state.Last)
	topics, changed := f.set.checks.takeUnverified(state.Epoch)
	if changed {
		topics = f.set.storedUpstreams()
	}
	var old []*upstream
	for _, t := range topics {
		if t.IsFromOtherEpoch(state) && f.set.detach(t) {
			old = append(old, t)
		}
	}
	if len(old) == 0 {
		return state
	}
	isReset := !state.Starts.Lists(old[0].Epoch())
	if isReset {
		f.opts.Logger.Error("status stream was re-created; ending its subscriptions", "topics", len(old))
	} else {
		f.opts.Logger.Info("a new epoch has begun; ending the subscriptions, so that they resume in it", "topics", len(old))
	}
	for _, t := range old {
		t.Retire(reasonToRetire(t.Subject(), isReset))
	}
	return state
}

func reasonToRetire(subject string, isReset bool) string {
	if isReset {
		return fmt.Sprintf("statuses of %q are missing, as the server's data was reset: subscribe again and read the history", subject)
	}
	return fmt.Sprintf("what was stored on %q meanwhile could not be read: subscribe again and read the history", subject)
}
