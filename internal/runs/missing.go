package runs

import (
	"maps"

	"github.com/statuswire/statuswire/status"
)

// A run remembers the deltas that a temporary error kept from being stored, until they are
// published again with the same id. It cannot complete before that.

const (
	// maxMissing bounds a run's missing deltas, so that its record fits into a message. It is twice
	// the number that a JetStream client leaves unacknowledged by default.
	maxMissing = 8192
	// unidentified stands for the deltas whose retries cannot be recognized.
	unidentified = 0
)

// missingDeltas maps the hash of a delta's message id to text.length at the time of its loss.
type missingDeltas map[uint64]int

// recordLosses adds the losses of a run's current attempt to its missing deltas.
func (o *owner) recordLosses(key runKey, losses ...loss) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.lookup(key.c, key.id)
	if e == nil || e.state == "" || e.state.Ended() {
		return
	}
	r := e.run
	for _, l := range losses {
		if l.ID != "" {
			l.Hash = hashID(r.scopedID(l.Category, l.ID))
		}
		_, known := r.missing[l.Hash]
		_, hopeless := r.missing[unidentified]
		switch {
		case r.rec.Attempt != 0 && max(l.Attempt, 1) != r.rec.Attempt, r.ids.get(l.Hash).seq != 0:
			continue
		case l.Unanswered: // the worker would continue after the gap
			r.interrupt(reasonRejected + "the server was overloaded or unavailable")
		case known, hopeless:
			continue
		default:
			r.addMissing(l.Hash)
		}
		o.scheduleMaintenance(r)
	}
}

func (r *run) addMissing(id uint64) {
	if len(r.missing) >= maxMissing && len(r.stillMissing()) >= maxMissing {
		id = unidentified
	}
	if r.missing == nil {
		r.missing = missingDeltas{}
	}
	r.missing[id] = r.length
}

// stillMissing forgets the deltas that have been stored since, and returns the others. The caller
// must hold mu.
func (r *run) stillMissing() missingDeltas {
	maps.DeleteFunc(r.missing, func(id uint64, _ int) bool { return r.ids.get(id).seq != 0 })
	return r.missing
}

// saveMissing stores the record if the missing deltas have changed. The caller must hold r.writeMu.
func (o *owner) saveMissing(r *run) error {
	o.mu.Lock()
	saved, rec := r.state.Ended() || maps.Equal(r.stillMissing(), r.savedMissing), r.rec
	o.mu.Unlock()
	if saved {
		return nil
	}
	return o.writeRecord(r, &rec, nil)
}

// failIfIncomplete ends a run that lacks a delta as failed, and returns an error that says so. The
// caller must hold r.writeMu.
func (o *owner) failIfIncomplete(r *run) error {
	if err := o.drain(r); err != nil { // a retry may be in flight
		return err
	}
	key := runKey{r.c, r.id}
	o.recordLosses(key, o.losses.peek(key, maxQueuedLosses)...)
	o.mu.Lock()
	if len(r.stillMissing()) > 0 {
		r.interrupt(reasonMissing)
	}
	reason := r.interruption
	o.mu.Unlock()
	if reason == "" {
		return nil
	}
	if err := o.failIfInterrupted(r); err != nil {
		return err
	}
	return status.ErrRunEnded.Withf("run %q has ended as failed: %s", r.id, reason)
}

// hasGap reports whether text was appended after the loss of a delta that is still missing. The
// caller must hold mu.
func (r *run) hasGap() bool {
	for _, length := range r.stillMissing() {
		if length < r.length {
			return true
		}
	}
	return false
}
