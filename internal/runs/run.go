package runs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// run is an open or recently ended run, or a temporary copy of an older one. Its fields are
// guarded by table.mu, unless noted otherwise.
type run struct {
	*catalog.Entry
	writeMu sync.Mutex // held during writes to RUNS and snapshots

	rec                   state.Record // Rev is 0 until it has started; changed under writeMu and table.mu
	scope                 string       // makes message ids unique to this run
	parentMark            string       // the value of runscope.HeaderParent; empty unless it is a step
	stateSeq              uint64       // sequence of the record in RUNS; guarded by writeMu
	recordBytes           int
	seq                   uint64 // last sequence in STATUS
	recordedSeq           uint64 // seq as in the stored record
	spans                 state.Spans
	timer                 state.Timer
	check                 plannedCheck
	lastHeartbeat         time.Time     // zero if there was none in this term
	changed               chan struct{} // closed by the next event; nil if nobody waits
	written               bool          // see state.Facts.Written
	maintenanceQueued     bool          // writer.scheduleMaintenanceLocked waits for a slot or for writeMu
	timeoutQueued         bool          // the same, for writer.scheduleTimeoutLocked
	interruption          string        // if set, why it must end as failed
	missing, savedMissing text.Missing  // the latter as in the stored record

	content
	awaitingJournal int              // statuses that wait for the journal
	queue           []*pendingStatus // sent to STATUS, in order
	closing         bool             // an end or a restart is being written
	deferred        []*pendingStatus // statuses that arrived while closing
}

// content is a run's text, and where it is stored.
type content struct {
	text    text.Text
	textSeq uint64     // sequence of the last chunk; guarded by writeMu
	index   text.Index // guarded by writeMu

	// These are changed under writeMu and table.mu.
	unloaded   bool   // text has only the progress: see storage.ensureText
	generation string // see state.Record.Generation
	chunkBytes int    // size of the chunks in RUNS

	partOrder []string // see state.Record.WrittenParts; replaced, never changed
}

func newRun(e *catalog.Entry, rec state.Record) *run {
	r := &run{
		Entry:        e,
		rec:          rec,
		seq:          rec.Seq,
		recordedSeq:  rec.Seq,
		spans:        slices.Clone(rec.Spans),
		scope:        scopeOf(&rec),
		parentMark:   runscope.Mark(rec.Parent),
		missing:      maps.Clone(rec.Missing),
		savedMissing: rec.Missing,
		content:      content{text: text.New(rec.Progress), generation: rec.Generation, partOrder: rec.WrittenParts},
	}
	if r.spans == nil {
		r.spans = state.Everywhere()
	}
	r.timer.SetTimeout(&rec)
	return r
}

func scopeOf(rec *state.Record) string {
	return fmt.Sprintf(":%s:%x", status.SafeToken(rec.ID), rec.StartedAt.UnixNano())
}

func (r *run) key() journal.Key { return journal.Key{Conversation: r.Conversation, Run: r.ID} }

// appendScopedID appends the message id under which a status of the run is stored. It is unique to the
// attempt, because a retried job sends the same ids again.
func (r *run) appendScopedID(dst []byte, cat status.Category, id string) []byte {
	prefix := min(len(r.Conversation)+1+len(cat), len(id)) // publisher IDs never have a colon at this position
	dst = append(append(dst, id[:prefix]...), r.scope...)
	if attempt := r.rec.LaterAttempt(); attempt != 0 {
		dst = strconv.AppendInt(append(dst, '#'), int64(attempt), 10)
	}
	return append(dst, id[prefix:]...)
}

// nextChangeLocked returns a channel that the next wakeReadersLocked closes.
func (r *run) nextChangeLocked() <-chan struct{} {
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return r.changed
}

// wakeReadersLocked ends the run's long polls.
func (r *run) wakeReadersLocked() {
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

// isBeingWritten reports whether writeMu is held. It does not block, so the lock order does not apply.
func (r *run) isBeingWritten() bool {
	if !r.writeMu.TryLock() {
		return true
	}
	r.writeMu.Unlock()
	return false
}

// interruptLocked marks the run to be failed by the next failIfInterrupted.
func (r *run) interruptLocked(reason string) { r.interruption = cmp.Or(r.interruption, reason) }

// appendLocked applies a status that STATUS has stored.
func (r *run) appendLocked(d *text.Delta, seq uint64) {
	r.seq = max(r.seq, seq)
	r.spans.Add(seq, seq)
	r.text.Append(d, seq, r.seq)
	if d.HasPart() && !slices.Contains(r.partOrder, d.Part) {
		r.partOrder = append(slices.Clip(r.partOrder), strings.Clone(d.Part))
	}
}

// previewLocked returns the preview of an open run. It is not known if the run's text is not loaded, and
// its record is of release 0.3 or 0.4.
func (r *run) previewLocked() (p text.Preview, known bool) {
	if r.unloaded && r.Preview != nil {
		return *r.Preview, true
	}
	return r.text.Preview(r.rec.Title), !r.unloaded
}

// ends returns where the ends of a long text are stored, or nil. The caller must hold writeMu.
func (r *run) ends() *text.Ends {
	if r.chunkBytes <= text.TailBytes {
		return nil
	}
	return cmp.Or(r.index.Ends(r.textSeq), r.rec.Ends)
}

// pruneMissingLocked forgets the missing deltas that have been stored since, and returns the others.
func (r *run) pruneMissingLocked() text.Missing { return r.missing.Prune(&r.text) }

// viewForLocked returns the run as the caller may see it.
func (r *run) viewForLocked(c call) status.Run { return r.view(r.rec, c) }

// view is viewForLocked with a given record of the run.
func (r *run) view(rec state.Record, c call) status.Run {
	v := rec.View(c.Role, c.User, r.Family())
	if c.Role == RoleOperator {
		v.LastHeartbeat = r.lastHeartbeat.UTC()
	}
	return v
}
