package runs

import (
	"cmp"
	"context"
	"hash/crc32"
	"maps"
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// A run has one current attempt, and only that attempt's worker may write. A start with a higher
// attempt is an event, which first drains the statuses of the previous one. See ADR 0035.

// maxDropped bounds record.Dropped. Questions beyond it are forgotten, in no particular order.
const maxDropped = 1024

// checkAttempt returns an error unless a worker's attempt, which is 0 if missing, is the current one.
func checkAttempt(run status.Run, attempt status.Attempt) *status.Error {
	switch current := max(run.Attempt, 1); {
	case max(attempt, 1) == current:
		return nil
	case attempt == 0:
		return status.ErrWrongAttempt.Withf(`run %q is at attempt %d, and this has no "attempt": only the current attempt may write`, run.ID, current)
	case attempt < current:
		return status.ErrWrongAttempt.Withf("attempt %d of run %q has replaced attempt %d: stop the work", current, run.ID, attempt)
	}
	return status.ErrWrongAttempt.Withf("attempt %d of run %q has not started: start it first", attempt, run.ID)
}

// checkStatusAttempt is checkAttempt for a status. In a run that was started without an attempt,
// the field is the publisher's own data.
func (r record) checkStatusAttempt(fields status.RunFields) *status.Error {
	if r.Attempt == 0 {
		return nil
	}
	var attempt status.Attempt
	if raw := fields.Raw("attempt"); raw != nil && (attempt.UnmarshalJSON(raw) != nil || attempt < 0) {
		return status.ErrBadRequest.Withf("attempt is %s: use the number that the start returned", status.Quote(string(raw)))
	}
	return checkAttempt(r.Run, attempt)
}

// restartable reports whether a higher attempt would restart the run.
func (r record) restartable() bool {
	return r.State != status.RunCompleted && r.State != status.RunCancelled && !r.CancelRequested
}

// startAgain executes a start request for a run that exists. The caller must hold r.writeMu.
func (o *owner) startAgain(ctx context.Context, r *run, c call) error {
	if o.ctx.Err() != nil { // the record in memory may be outdated
		return errUnavailable
	}
	if err := o.failIfInterrupted(r); err != nil {
		return err
	}
	rec, req := r.rec, c.Request
	isRetry := req.Worker != "" && req.Worker == rec.Worker
	if req.Attempt == status.NextAttempt {
		if req.Attempt = rec.attempt(); !isRetry {
			req.Attempt++
		}
	}
	switch {
	case !rec.restartable():
		return nil
	case req.Attempt > rec.attempt():
		return o.restart(r, req, o.permitFor(ctx, c))
	case max(req.Attempt, 1) < rec.attempt():
		return checkAttempt(rec.Run, req.Attempt)
	case isRetry, rec.State.Ended():
		return nil
	case req.Worker != "" && rec.Worker != "":
		return status.ErrAttemptTaken.Withf("another worker has started attempt %d of run %q: stop, or start a higher attempt", req.Attempt, rec.ID)
	}
	return o.join(r, req, o.permitFor(ctx, c))
}

func (o *owner) restart(r *run, req status.RunRequest, authorize permit) error {
	if req.Attempt > math.MaxInt32 {
		return status.ErrRunLimit.Withf("run %q has no next attempt", r.id)
	}
	next, generation := r.rec.withSettings(req), r.generation
	if req.Resume && r.rec.State.Ended() {
		if err := o.reloadText(r); err != nil {
			return err
		}
	}
	o.mu.Lock()
	gap := req.Resume && r.hasGap()
	o.mu.Unlock()
	if gap {
		return notResumableError(r.id)
	}
	if statusErr := o.reserveStart(r, next.Exclusive, req); statusErr != nil {
		return statusErr
	}
	e := next.settingsEvent(eventRestarted)
	e.Attempt, e.Resume = req.Attempt, req.Resume
	err := o.commitStart(r, e, req, authorize)
	if err == nil && generation != r.generation {
		o.purgeText(r, generation)
	}
	return err
}

// reserveStart checks the limits for another start of the run, and keeps other runs from taking
// its label until commitStart returns.
func (o *owner) reserveStart(r *run, label string, req status.RunRequest) *status.Error {
	o.mu.Lock()
	defer o.mu.Unlock()
	statusErr := o.checkExclusive(r.c, label, req)
	if statusErr == nil && r.state.Ended() {
		statusErr = cmp.Or(o.checkOpenRuns(r.c), o.admit(r.c, 0))
	}
	if statusErr == nil {
		r.reopeningAs = label
	}
	return statusErr
}

func notResumableError(id string) *status.Error {
	return status.ErrRunEnded.Withf("run %q cannot be resumed, because text or answers may be missing: start the attempt without resume", id)
}

// reloadText prepares an ended run for more text, if it has all of its text so far.
func (o *owner) reloadText(r *run) error {
	loaded := newRun(r.entry, r.rec)
	loaded.generation = r.generation
	o.mu.Lock()
	loaded.rec.ChunkBytes = max(loaded.rec.ChunkBytes, r.chunkBytes)
	o.mu.Unlock()
	if err := o.loadText(loaded, true); err != nil {
		return err
	}
	if r.rec.Evicted || r.rec.Interrupted || loaded.interruption != "" {
		return notResumableError(r.id)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	loaded.progress = r.progress
	r.text, r.textSeq = loaded.text, loaded.textSeq
	return nil
}

// restarted returns the record at the beginning of the event's attempt.
func (r record) restarted(req status.RunRequest, e event) record {
	r = r.withSettings(req)
	r.Attempt, r.EndedAt, r.Error, r.Result = e.Attempt, time.Time{}, nil, nil
	r.Restored, r.Evicted, r.KeepFor, r.KeptAt = false, false, 0, e.At
	if e.Resume || len(r.Questions) == 0 {
		return r
	}
	dropped := map[uint32]uint32{}
	maps.Copy(dropped, r.Dropped)
	for key := range dropped {
		if len(dropped)+len(r.Questions) > maxDropped {
			delete(dropped, key)
		}
	}
	for id := range r.Questions {
		key, sum := r.questionHashes(id)
		if earlier, ok := dropped[key]; ok && earlier != sum {
			sum = 0
		}
		dropped[key] = sum
	}
	r.Questions, r.Digests, r.Dropped = nil, nil, dropped
	return r
}

func (r record) questionHashes(id string) (key, sum uint32) {
	q := r.Questions[id]
	content, _ := strictjson.Encode([]any{q.Text + r.Digests[id], q.Options, decodeJSON(q.Metadata)}) // validated before
	return crc32.ChecksumIEEE([]byte(id)), max(crc32.ChecksumIEEE(content), 1)
}

// checkSeen returns an error if an answer may be meant for an earlier question with the same id.
// seen is the attempt that the user saw, or 0 if the client does not say.
func (r record) checkSeen(id string, seen status.Attempt) *status.Error {
	q := r.Questions[id]
	key, sum := r.questionHashes(id)
	switch earlier, reused := r.Dropped[key]; {
	case seen != 0 && seen < q.Attempt:
		return status.ErrQuestionClosed.Withf("question %q of attempt %d is closed: attempt %d has asked again", id, seen, q.Attempt)
	case seen == 0 && reused && earlier != sum:
		return status.ErrQuestionClosed.Withf(`an earlier attempt asked another question with the id %q: add the "attempt" that the user saw`, id)
	}
	return nil
}

// beginAttempt updates the memory of a run whose record has a new attempt. The caller must hold
// r.writeMu and mu.
func (o *owner) beginAttempt(r *run, before status.RunState) {
	for _, f := range r.deferred {
		o.reject(r.c, f, checkAttempt(r.rec.Run, f.attempt))
	}
	r.deferred, r.closing, r.interruption, r.missing = nil, false, "", nil
	if before.Ended() {
		r.seq = min(r.seq, o.lastSeq) // STATUS may have been re-created since the end
		o.reopen(r)
	}
}
