package runs

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/status"
)

// Every status of a conversation, with or without a run, can push a delta or a pending event out
// of STATUS. So the owner counts them while a run of the conversation is busy, and saves the busy
// runs at intervals. The next interval begins only when the previous checkpoint is complete:
// RUNS is never more than two intervals behind.

// The bounds of an interval, in statuses. The lower one prevents a write per delta.
const (
	minInterval = 32
	maxInterval = 4000
)

// intervalFor returns an interval that fits twice into the limit per subject, with a margin.
func intervalFor(maxPerSubject int64) int {
	return int(min(max(maxPerSubject/5*2, minInterval), maxInterval))
}

// checkpoints is the state of one conversation.
type checkpoints struct {
	busy    map[*run]struct{}
	counted int           // statuses in the current interval
	saving  chan struct{} // closed when the checkpoint is complete; nil if none is in progress
}

// busyFilter counts busy runs by a hash of their conversation, so that the statuses of nearly
// all other conversations take no lock.
type busyFilter [1 << 14]atomic.Int32

var filterSeed = maphash.MakeSeed()

func (f *busyFilter) of(c status.ConversationID) *atomic.Int32 {
	return &f[maphash.String(filterSeed, string(c))%uint64(len(f))]
}

// markBusy notes that the run may have something in STATUS that RUNS lacks. mu is held.
func (o *owner) markBusy(r *run) {
	if o.busy[r] != nil {
		return
	}
	in := o.conversations[r.c]
	if in.busy == nil {
		in.busy = map[*run]struct{}{}
	}
	o.busy[r], in.busy[r] = in, struct{}{}
	o.filter.of(r.c).Add(1)
}

// markIdle undoes markBusy. mu is held.
func (o *owner) markIdle(r *run) {
	in := o.busy[r]
	if in == nil {
		return
	}
	delete(o.busy, r)
	if delete(in.busy, r); len(in.busy) == 0 {
		in.busy = nil
	}
	o.filter.of(r.c).Add(-1)
}

// count counts a status that is about to be stored. If the conversation is a whole interval ahead
// of its checkpoint, it instead returns a channel to wait for. mu is held.
func (o *owner) count(c status.ConversationID) (wait <-chan struct{}) {
	in := o.conversations[c]
	if in == nil || in.busy == nil {
		return nil
	}
	if in.counted >= o.interval {
		if in.saving != nil {
			return in.saving
		}
		o.checkpoint(in)
	}
	in.counted++
	return nil
}

// pace is count that waits. mu is held, and released meanwhile.
func (o *owner) pace(c status.ConversationID) {
	for wait := o.count(c); wait != nil; wait = o.count(c) {
		o.mu.Unlock()
		<-wait
		o.mu.Lock()
	}
}

// checkpoint begins an interval, and saves the busy runs in the background. The goroutines end
// with the term at the latest. mu is held.
func (o *owner) checkpoint(in *conversation) {
	in.counted, in.saving = 0, make(chan struct{})
	var saves sync.WaitGroup
	for r := range in.busy {
		saves.Go(func() { o.flush(r) })
	}
	go func() {
		saves.Wait()
		o.mu.Lock()
		defer o.mu.Unlock()
		close(in.saving)
		in.saving = nil
	}()
}

// flush saves all that the run has sent to STATUS so far.
func (o *owner) flush(r *run) {
	r.turn.Lock()
	defer r.turn.Unlock()
	if o.drain(r) == nil {
		_, _ = o.save(r) // a failure ends the term, and the next owner recovers it from STATUS
	}
}

// countPlain counts a status without a run, and reports whether it may be stored. It can be false
// only if mayWait is.
func (s *Service) countPlain(c status.ConversationID, mayWait bool) bool {
	o := s.owner.Load()
	if o == nil || o.filter.of(c).Load() == 0 {
		return true
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if mayWait {
		o.pace(c)
		return true
	}
	return o.count(c) == nil
}
