package state

import (
	"math"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// An open run that may have lost some of its worker's writes must not continue: it could
// complete with a gap in its text, or accept a second answer. The server ends it as failed,
// with one of these reasons as its error.
const (
	ReasonRestored = "the run was interrupted by a restore from a backup"
	ReasonPowerCut = "the server lost recent writes, as in a power cut, so the run may be incomplete"
	ReasonExpired  = "retention removed statuses of the run before they were saved"
	ReasonDamaged  = "stored text of the run is missing or unreadable"
	ReasonMissing  = "a delta was rejected with a temporary error, and was not published again with the same id"
	ReasonRejected = "a delta that was published without a reply subject was rejected: "

	ReasonBytesMissing = "some of the text that the worker has sent is missing"
)

// interruptRevGap is added to the rev of an interrupted run, and exceeds the number of events
// that a run can have. Workers ignore a rev that they have seen, and viewers reload a run whose
// rev jumps.
const interruptRevGap = 1 << 20

// Interrupt returns the record of an open run that the server fails now, with the event pending.
func (r Record) Interrupt(reason string, now time.Time) Record {
	quoted, _ := strictjson.Encode(reason) // a string can always be encoded
	r.Restored = r.Restored || reason == ReasonRestored || reason == ReasonBytesMissing
	return r.After(Event{Kind: EventEnded, Rev: r.Rev + interruptRevGap, State: status.RunFailed, Error: quoted}, now)
}

// Deleted returns the record of an open run that is deleted now, with its end pending. The run
// fails, because nothing shows that its work has stopped.
func (r Record) Deleted(now time.Time) Record {
	return r.After(Event{Kind: EventEnded, State: status.RunFailed, Error: []byte(`"the run was deleted"`)}, now)
}

// Removed returns the record of an ended run that is deleted now, with the event that says so.
func (r Record) Removed(now time.Time) Record {
	return r.After(Event{Kind: EventDeleted, Rev: r.Rev + reloadRevGap}, now)
}

// AsTombstone returns the record that replaces an ended run which is deleted now. It tells later owners
// which statuses must not return after a crash. keepsParent lets a step go on counting in its job.
func (r Record) AsTombstone(keepsParent bool, now time.Time) Record {
	run := status.Run{
		ID:           r.ID,
		Conversation: r.Conversation,
		State:        status.RunFailed,
		Rev:          1,
		StartedAt:    now.UTC(),
		EndedAt:      now.UTC(),
	}
	if keepsParent {
		run.Parent = r.Parent
		run.State = r.State
		run.EndedAt = r.EndedAt
	}
	return Record{Run: run, Tombstone: true, Evicted: true, KeepFor: r.KeepFor}
}

// LostWrites returns the reason why the record may be older than what clients were told, or "".
// powerCut is when the server last found that unsynced writes were lost.
func (r Record) LostWrites(powerCut time.Time) string {
	switch {
	case r.Restored:
		return ReasonRestored
	case r.StartedAt.Before(powerCut) && r.KeptAt.Before(powerCut):
		return ReasonPowerCut
	}
	return ""
}

// A run is assumed to begin at most one attempt per attemptInterval, on average, after its first
// attemptGap attempts.
const (
	attemptGap      = 1000
	attemptInterval = 100 * time.Millisecond
)

// unusedAttempt returns a number above any that "next" has given out, including those that were
// lost. Only the time can tell that, because the same backup can be restored twice.
func (r Record) unusedAttempt(now time.Time) status.Attempt {
	n := attemptGap + int64(max(now.Sub(r.StartedAt), 0)/attemptInterval)
	if n <= int64(r.Attempt) { // the application has chosen high numbers
		n += int64(r.Attempt)
	}
	return status.Attempt(min(n, math.MaxInt32))
}

// withUnusedAttempt returns the record for a start, which may follow lost writes.
func (r Record) withUnusedAttempt(facts Facts) Record {
	if r.State.Ended() && r.LostWrites(facts.PowerCut) != "" {
		r.UnusedAttempt = r.unusedAttempt(facts.Now)
	}
	return r
}

func (r Record) followingAttempt() status.Attempt { return max(r.CurrentAttempt()+1, r.UnusedAttempt) }

// isResumable reports whether the record has all the text and answers that clients were told of.
func (r Record) isResumable(facts Facts) bool {
	return !r.Evicted && !facts.TextIncomplete && !r.Interrupted && r.LostWrites(facts.PowerCut) == ""
}

// FromBackup returns the record that a restore stores, and whether it may differ from r. chunkBytes
// is the size of its chunks in the backup. keepOpen means that nothing was written after the backup.
func (r Record) FromBackup(chunkBytes int, keepOpen bool, now time.Time) (Record, bool) {
	if r.State.Ended() && !r.Restartable() {
		return r, false
	}
	if r.State.Ended() && chunkBytes < r.ChunkBytes { // a restart purged its text during the backup
		r.Evicted = true
		r.ChunkBytes = 0
		r.Restored = true
	}
	r.Restored = r.Restored || !keepOpen
	if !r.Restored {
		r.KeptAt = now.UTC()
	}
	return r, true
}
