package runs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/status"
)

// sweepState is the state of expiry and eviction. It is guarded by owner.mu.
type sweepState struct {
	sweeping                            bool
	nextEviction                        time.Time // delayed after a search that found nothing to evict
	nextExpiry                          time.Time // delayed while runs are kept longer than the current setting
	rejectionLoggedAt, evictionLoggedAt time.Time
}

// startSweep deletes expired or evicted runs in the background. The caller must hold mu.
func (o *owner) startSweep(now time.Time) {
	if o.sweeping {
		return
	}
	if o.limit > o.opts.StorageBytes && o.bytes < o.opts.StorageBytes*evictAbovePercent/100 {
		o.limit = o.opts.StorageBytes
	}
	due, evicting := o.takeExpired(now), false
	if due == nil && o.bytes > o.percent(evictAbovePercent) && now.After(o.nextEviction) {
		if due, evicting = o.victims(), true; due == nil {
			o.nextEviction = now.Add(time.Second)
		}
	}
	if due == nil {
		return
	}
	if evicting && now.Sub(o.evictionLoggedAt) > logInterval {
		o.evictionLoggedAt = now
		o.deps.Logger.Warn("run storage is nearly full; deleting ended runs before they expire: raise runs.storage to keep them",
			"conversation", string(due[0].c), "bytes", o.bytes, "limit", o.limit)
	}
	o.sweeping = true
	go func() { // exits when the term ends, at the latest
		for _, e := range due {
			if err := o.sweep(e, evicting); err != nil {
				o.fail(err)
				return
			}
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.sweeping = false
	}()
}

// keep returns how long a run is kept after its end. A new runs.max_age never shortens that time
// for runs that have already ended. The caller must hold mu.
func (o *owner) keep(e *entry) time.Duration {
	return max(cmp.Or(e.keepFor, o.maxAge), cmp.Or(o.opts.MaxAge, o.maxAge))
}

// takeExpired removes and returns the runs that have been kept long enough. The caller must hold
// mu.
func (o *owner) takeExpired(now time.Time) (due []*entry) {
	if now.Before(o.nextExpiry) {
		return nil
	}
	var kept []*entry
	n := 0
	for ; n < len(o.ended) && o.ended[n].age(now) > cmp.Or(o.opts.MaxAge, o.maxAge); n++ {
		if e := o.ended[n]; e.age(now) > o.keep(e) {
			due = append(due, e)
		} else {
			kept = append(kept, e)
		}
	}
	clear(o.ended[:len(due)])
	o.ended = o.ended[len(due):]
	if copy(o.ended, kept) > 0 {
		o.nextExpiry = now.Add(time.Second)
	}
	return due
}

// sweep deletes an ended run. Within retryWindow, an eviction deletes only its text.
func (o *owner) sweep(e *entry, evicting bool) error {
	o.deleteMu.Lock()
	defer o.deleteMu.Unlock()
	o.mu.Lock()
	before, expired := *e, e.age(time.Now()) > o.keep(e)
	restarted := !e.state.Ended() || !evicting && !expired && slices.Contains(o.ended, e)
	o.mu.Unlock()
	if !o.active() || before.deleted || restarted {
		return o.ctx.Err()
	}
	if evicting && !before.evicted {
		o.counts.evicted.Add(1)
	}
	if evicting && !before.pastRetryWindow {
		return o.evictText(e)
	}
	return o.delete([]*entry{e}, runSubject(e.c, e.id, "*"))
}

// evictText deletes a run's text. It marks the record first, so that the run never looks
// complete without its text. After a crash in between, the text is purged later with the
// record. The caller must hold deleteMu.
func (o *owner) evictText(e *entry) error {
	r, err := o.load(o.ctx, e)
	if err != nil {
		return err
	}
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	o.mu.Lock()
	r.rec.Evicted, e.evicted, r.chunkBytes = true, true, 0
	o.resizeText(e, -int(e.textSize))
	rec := r.rec
	o.mu.Unlock()
	if err := o.writeRecord(r, &rec, nil); err != nil {
		return err
	}
	return purge(o.ctx, o.deps.State, r.textSubject(r.generation))
}

func (s *Service) isReused(ctx context.Context, c status.ConversationID) (bool, error) {
	if s.deps.Exists == nil {
		return false, nil
	}
	return s.deps.Exists(ctx, c)
}

// deleteAll is Service.Delete on the owner. When it returns, STATUS has every status that other
// nodes had forwarded before.
func (o *owner) deleteAll(ctx context.Context, c status.ConversationID) error {
	inJournal, err := o.deleteUnlessReused(ctx, c)
	if err == nil && inJournal {
		err = o.checkpoint()
	}
	if err != nil || !o.deps.Clustered {
		return err
	}
	if err = natsconn.AwaitHandlers(ctx, o.deps.Ingest, requestTimeout); err == nil {
		_, err = o.LastSequence(ctx)
	}
	return err
}

func (o *owner) deleteUnlessReused(ctx context.Context, c status.ConversationID) (inJournal bool, err error) {
	o.deleteMu.Lock() // no run can start between the check and the deletion
	defer o.deleteMu.Unlock()
	var all []*entry
	o.mu.Lock()
	if in := o.conversations[c]; in != nil {
		all = slices.Clone(in.order)
	}
	inJournal = slices.ContainsFunc(all, func(e *entry) bool { return e.run != nil })
	o.mu.Unlock()
	if len(all) > 0 {
		if reused, err := o.isReused(ctx, c); err != nil || reused {
			return false, err
		}
	}
	return inJournal, o.delete(all, subjectsOf(c, "*"))
}

// delete removes runs from memory, and their subjects from RUNS. The caller must hold deleteMu.
func (o *owner) delete(entries []*entry, subjects string) error {
	for _, e := range entries {
		o.mu.Lock()
		if r := e.run; r != nil { // wait for its writes
			o.mu.Unlock()
			r.writeMu.Lock()
			defer r.writeMu.Unlock()
			o.mu.Lock()
		}
		o.remove(e)
		o.mu.Unlock()
	}
	err := purge(o.ctx, o.deps.State, subjects)
	if err != nil {
		o.fail(err)
	}
	return err
}
