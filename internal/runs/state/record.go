package state

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// Record is the value of run.<c>.<run>.state. It is replaced by compare-and-set.
type Record struct {
	status.Run
	// Seq is the sequence in STATUS up to which this record and earlier chunks are complete.
	Seq uint64 `json:"seq"`
	// Pending is the latest event, if STATUS may not have it yet.
	Pending *Event `json:"pending,omitempty"`
	// ChunkBytes is the size of the earlier chunks.
	ChunkBytes int `json:"chunk_bytes"`
	// Preview is that of the earlier chunks, if there are any. Releases 0.3 and 0.4 stored none.
	Preview *text.Preview `json:"preview,omitempty"`
	// Ends is set for a long text. It is outdated unless its UpTo is the last chunk.
	Ends *text.Ends `json:"ends,omitempty"`
	// Restored means that the record is from a backup, and the run may have gone on after that. Missing
	// bytes set it too, because they may be the only sign of a restored copy of the data directory.
	Restored bool `json:"restored,omitempty"`
	// KeptAt is when it was last known to be complete: at a restart, or a restore that kept runs
	// open. This server's earlier power cuts do not affect it.
	KeptAt time.Time `json:"kept_at,omitzero"`
	// Evicted means that the text was deleted to free storage. The record only serves retries.
	Evicted bool `json:"evicted,omitempty"`

	// PendingKey names the key that caused Pending for a user.
	PendingKey string `json:"pending_key,omitempty"`
	// Worker is the token of the worker that has claimed the current attempt.
	Worker string `json:"worker,omitempty"`
	// FormerWorkers has the hashes of the tokens that last held the run as a job, the oldest first.
	FormerWorkers []uint32 `json:"former_workers,omitempty"`
	// Generation selects the subject of the chunks. It changes when the text is emptied or compacted.
	Generation string `json:"generation,omitempty"`
	// WrittenParts has the parts in the order of their first delta. It may lack some after a crash.
	WrittenParts []string `json:"written_parts,omitempty"`
	// EmptiedParts has the parts that restarts have emptied. A page that has missed the restart still shows them.
	EmptiedParts text.Parts `json:"emptied_parts,omitempty"`
	// Interrupted means that the server ended the run because writes may be missing.
	Interrupted bool `json:"interrupted,omitempty"`
	// UnusedAttempt is set once the run has restarted after lost writes. Attempts and questions that
	// the record does not know may have existed, all with a lower attempt than this.
	UnusedAttempt status.Attempt `json:"unused_attempt,omitempty"`
	// Dropped maps the hash of each question id that a restart removed to the hash of its content,
	// or to 0 if the id has had several.
	Dropped map[uint32]uint32 `json:"dropped,omitempty"`
	// Digests identifies the whole text of each question whose text is cut. Release 0.4 stored
	// none.
	Digests map[string]string `json:"digests,omitempty"`
	// Spans says where STATUS has the run's statuses, at least up to Seq. It is nil if that is not known.
	Spans Spans `json:"spans,omitempty"`
	// Missing is the run's text.Missing when the record was stored.
	Missing map[uint64]int `json:"missing,omitempty"`
	// InheritedBytes is the part of text.Received.Bytes that earlier attempts have sent.
	InheritedBytes int `json:"inherited_bytes,omitempty"`
	// KeepFor is the setting runs.max_age at the end of the run.
	KeepFor time.Duration `json:"keep_for,omitempty"`

	// Origin is empty in the records of release 0.6 and earlier. Read it with Record.origin.
	Origin Origin `json:"origin,omitempty"`
	// QueuedAt is when the queue timeout began. It is zero once a worker has taken the run, and stays
	// set if the run ends in the queue.
	QueuedAt time.Time `json:"queued_at,omitzero"`
	// Released means that a worker held the current attempt before it was queued. It stays set if a
	// write, and not a start, has taken the run again.
	Released bool `json:"released,omitempty"`
	// CancelledWaiting means that the cancel found the run waiting, when it needed no worker.
	CancelledWaiting bool `json:"cancelled_waiting,omitempty"`

	// ExplicitlyCancelable means that a start has set cancelable to true.
	ExplicitlyCancelable bool `json:"explicitly_cancelable,omitempty"`
	// CancelledAt is the time of a cancel that came after the end of an attempt.
	CancelledAt time.Time `json:"cancelled_at,omitzero"`
	// EndedWithoutWorker means that the server ended the open run after a cancel.
	EndedWithoutWorker bool `json:"ended_without_worker,omitempty"`
	// Tombstone means that the record only stands for a deleted run. See Record.AsTombstone.
	Tombstone bool `json:"tombstone,omitempty"`

	// ResumesNext and WithParent are the fields resume and with_parent of the attempt's release.
	ResumesNext bool `json:"resumes_next,omitempty"`
	WithParent  bool `json:"with_parent,omitempty"`

	// InternalError is what services and operators get in place of Error, if the worker has sent one.
	InternalError json.RawMessage `json:"internal_error,omitempty"`
	// FailedInternalErrors has the same for FailedAttempts, by index.
	FailedInternalErrors map[int]json.RawMessage `json:"failed_internal_errors,omitempty"`
}

// CurrentAttempt returns the current attempt. Run.Attempt is 0 if no start has given one.
func (r Record) CurrentAttempt() status.Attempt { return max(r.Attempt, 1) }

// LaterAttempt returns the current attempt, or 0 for the first, which is never written.
func (r Record) LaterAttempt() status.Attempt {
	if r.Attempt > 1 {
		return r.Attempt
	}
	return 0
}

// Decode reads a stored record.
func Decode(data []byte) (rec Record, ok bool) {
	ok = json.Unmarshal(data, &rec) == nil && status.ValidRunID(rec.ID)
	_, err := status.ParseConversationID(string(rec.Conversation))
	return rec, ok && err == nil
}

// MayChange reports whether a request or a timeout may still replace the record.
func (r Record) MayChange() bool {
	isFinal := r.State == status.RunCompleted || r.State == status.RunCancelled
	return !isFinal || r.EndedWithoutWorker || r.Pending != nil
}

// MayChangeAfterEnd reports whether an operation other than a start can change this ended run.
func (r Record) MayChangeAfterEnd(op string) bool {
	switch op {
	case runop.Cancel:
		return true
	case runop.End:
		return r.EndedWithoutWorker || r.isTimedOutJob()
	case runop.Release:
		return r.isTimedOutJob()
	}
	return false
}

// View returns the run as a caller may see it, without its text.
func (r Record) View(role Role, user status.UserID, f Family) status.Run {
	v := r.Run
	v.Progress = nil
	v.Attempt = r.CurrentAttempt()
	v.Cancelable = r.isCancelableIn(f)
	v.Controllers = r.ControllersIn(f)
	if !r.Queued {
		v.RetryAt = time.Time{}
	}
	if f.Steps != (status.StepCounts{}) {
		v.Children = new(f.Steps)
	}
	if role != RoleService {
		v.TypedResult = nil
	}
	if role == RoleService || role == RoleOperator {
		v = r.withInternalErrors(v)
	}
	if role == RoleUser {
		v.CanControl = new(Controls(v.Controllers, user))
		v.Controllers = nil
		v.Questions = r.questionsFor(user)
	}
	return v
}

// Controls reports whether a list of controllers or approvers allows a user. A nil list allows all
// users. The user of a read-only link is never allowed.
func Controls(controllers []status.UserID, u status.UserID) bool {
	return !credential.IsLink(u) && (controllers == nil || slices.Contains(controllers, u))
}

// Upgraded closes the questions that release 0.3 left open after a cancel.
func (r Record) Upgraded() Record {
	if r.CancelRequested && r.State == status.RunWaiting {
		return r.Apply(Event{Kind: EventCancel, Rev: r.Rev, User: r.CancelledBy})
	}
	return r
}
