package fanout

import (
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// The stream can be deleted and re-created while the fan-out runs, by another node or by an
// operator. Its sequences then restart, and new statuses would be dropped as duplicates. All
// topics of the old stream are therefore ended. A client that reconnects has a position from
// the old epoch and is notified of the gap.

// watchEpoch checks the stream's epoch once per bucket interval until Stop.
func (f *Fanout) watchEpoch() {
	for range pause.Ticks(f.set.ctx().Done(), f.opts.CheckEvery/time.Duration(f.set.checks.NumBuckets())) {
		f.CheckEpoch()
	}
}

// CheckEpoch ends the topics that belong to an earlier instance of the stream. It runs once per
// second by default; a caller that knows that the stream was re-created can call it directly.
func (f *Fanout) CheckEpoch() {
	purged := f.set.agePurges()
	state, err := f.set.readState()
	if err != nil || state.Epoch == "" {
		return // the periodic checks log a stream that is unavailable
	}
	epoch := state.Epoch
	f.set.resumeCaches(purged, state.Last)
	var old []*upstream
	for _, t := range f.set.storedUpstreams() {
		if t.IsFromOtherEpoch(epoch) && f.set.detach(t) {
			old = append(old, t)
		}
	}
	if len(old) == 0 {
		return
	}
	f.opts.Logger.Error("status stream was re-created; ending its subscriptions", "topics", len(old))
	for _, t := range old {
		t.Retire(fmt.Sprintf("statuses of %q are missing, as the server's data was reset: subscribe again and read the history", t.Subject()))
	}
}
