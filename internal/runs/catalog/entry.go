package catalog

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

const (
	// RunOverhead is added to each run's size for Options.StorageBytes, which limits the number
	// of entries.
	RunOverhead = 4 << 10
	// ArchiveAfter is how long an ended run stays in memory, to recognize retried statuses. It
	// is the duplicate window of STATUS.
	ArchiveAfter = 2 * time.Minute
)

// Entry is all that stays in memory of an archived run. Only the catalog changes its fields,
// except where noted.
type Entry struct {
	Conversation status.ConversationID
	ID           string
	State        status.RunState // empty until it has started
	Started      int64           // Unix nanoseconds
	Deleted      bool
	Evicted      bool // see state.Record.Evicted
	Tombstone    bool // see state.Record.Tombstone

	// The caller sets these.
	Preview       *text.Preview // used while its text is not in memory; nil if the record has none
	ReservedLabel string        // the label that a start in progress will give it
	Deleting      bool          // its statuses are being deleted, so it must not restart

	holders               int           // see Hold
	ended                 int64         // Unix nanoseconds
	expected              int64         // Unix nanoseconds, or 0; the latest state.Record.WorkerExpectedUntil of it and its steps
	size                  int64         // bytes in RUNS, plus RunOverhead
	textSize              int64         // the part of size that is text, including what is not saved yet
	pastRetryWindow       bool          // it ended more than retryWindow ago
	keepFor               time.Duration // see state.Record.KeepFor
	exclusive             string
	turn                  string // see turnOf
	hasDecision           bool   // a question was answered, or has expired
	queued                bool
	askedAt               int64  // Unix nanoseconds of its newest open question
	outputSeq             uint64 // see NoteOutput; 0 unless it is in conversation.active
	foldedID, foldedTitle string // see foldCase

	parentID      string
	parent        *Entry // nil if it is no step, or its parent is missing
	keptForParent bool   // its parent is open, or ended within retryWindow
	steps         *steps // nil if it has none
	asParent      state.Parent
}

// HasStarted is false while the entry only reserves its id for a start in progress.
func (e *Entry) HasStarted() bool { return e.State != "" }

// NewEntry returns the entry for a record of the given encoded size.
func NewEntry(rec *state.Record, recordBytes int) *Entry {
	e := &Entry{
		Conversation: rec.Conversation,
		ID:           rec.ID,
		Started:      rec.StartedAt.UnixNano(),
		parentID:     rec.Parent,
		foldedID:     foldCase(rec.ID),
		Tombstone:    rec.Tombstone,
		size:         int64(RunOverhead + recordBytes + rec.ChunkBytes),
		textSize:     int64(rec.ChunkBytes),
	}
	e.Preview = rec.Preview
	if rec.ChunkBytes == 0 && rec.State.Ended() {
		e.Preview = &text.Preview{Text: shorten.Beginning(rec.Title)}
	}
	e.describe(rec)
	return e
}

// describe copies the fields that can change during a run.
func (e *Entry) describe(rec *state.Record) {
	e.State = rec.State
	e.Evicted = rec.Evicted
	e.ended = rec.EndedAt.UnixNano()
	e.keepFor = rec.KeepFor
	e.exclusive = rec.Exclusive
	e.turn = turnOf(rec)
	e.hasDecision = hasDecision(rec)
	e.queued = rec.Queued
	e.asParent = rec.AsParent()
	e.foldedTitle = foldCase(rec.Title)
	e.askedAt = newestOpenQuestion(rec).AskedAt.UnixNano()
	if until := rec.WorkerExpectedUntil(); !until.IsZero() {
		e.expected = max(e.expected, until.UnixNano())
	}
}

// age returns the time since the run ended.
func (e *Entry) age(now time.Time) time.Duration { return now.Sub(time.Unix(0, e.ended)) }

// KeepsRecord reports whether an eviction must leave the record of this ended run: a retry may
// still come, a worker must find its cancel, or the record goes only with the rest of its job.
func (e *Entry) KeepsRecord() bool {
	return !e.pastRetryWindow || e.expected != 0 || e.parent != nil || e.HasOpenSteps()
}
