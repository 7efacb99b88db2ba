package fanout

import (
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// The stream can be made anew while the fan-out runs: deleted, and made by another
// node or by hand. Its sequences begin anew then, and would be taken for doubles
// of the old ones. So every topic of the old stream ends: who comes back has a
// place of the old epoch, and is told.

// watchEpoch looks at the stream's epoch until Stop, as often as checks have a turn.
func (f *Fanout) watchEpoch() {
	for range pause.Ticks(f.set.ctx().Done(), f.opts.CheckEvery/time.Duration(f.set.checks.NumBuckets())) {
		f.CheckEpoch()
	}
}

// CheckEpoch ends the topics whose stream is no more. That is done once a second;
// who knows that the stream was made anew need not wait.
func (f *Fanout) CheckEpoch() {
	purged := f.set.agePurges()
	state, err := f.set.readState()
	if err != nil || state.Epoch == "" {
		return // the checks ask the stream too, and say so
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
