package runs

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"time"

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
	stateSeq              uint64       // sequence of the record in RUNS; guarded by writeMu
	recordBytes           int
	seq                   uint64 // last sequence in STATUS
	recordedSeq           uint64 // seq as in the stored record
	timer                 state.Timer
	check                 plannedCheck
	lastHeartbeat         time.Time     // zero if there was none in this term
	changed               chan struct{} // closed by the next event; nil if nobody waits
	written               bool          // see state.Facts.Written
	maintenanceQueued     bool          // writer.scheduleMaintenance waits for a slot or for writeMu
	timeoutQueued         bool          // the same, for writer.scheduleTimeout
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
}

func newRun(e *catalog.Entry, rec state.Record) *run {
	r := &run{
		Entry:        e,
		rec:          rec,
		seq:          rec.Seq,
		recordedSeq:  rec.Seq,
		scope:        scopeOf(&rec),
		missing:      maps.Clone(rec.Missing),
		savedMissing: rec.Missing,
		content:      content{text: text.New(rec.Progress), generation: rec.Generation},
	}
	r.timer.SetTimeout(&rec)
	return r
}

func scopeOf(rec *state.Record) string {
	return fmt.Sprintf(":%s:%x", status.SafeToken(rec.ID), rec.StartedAt.UnixNano())
}

func (r *run) key() journal.Key { return journal.Key{Conversation: r.Conversation, Run: r.ID} }

// scopedID returns the message id under which a status of the run is stored.
func (r *run) scopedID(cat status.Category, id string) string {
	prefix := min(len(r.Conversation)+1+len(cat), len(id)) // publisher IDs never have a colon at this position
	return id[:prefix] + r.statusScope() + id[prefix:]
}

// statusScope makes the message ids of statuses unique to the attempt. A retried job sends the
// same ids again.
func (r *run) statusScope() string {
	if attempt := r.rec.LaterAttempt(); attempt != 0 {
		return r.scope + "#" + strconv.Itoa(int(attempt))
	}
	return r.scope
}

// nextChange returns a channel that the next wakeReaders closes. The caller must hold table.mu.
func (r *run) nextChange() <-chan struct{} {
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return r.changed
}

// wakeReaders ends the run's long polls. The caller must hold table.mu.
func (r *run) wakeReaders() {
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

// interrupt marks the run to be failed by the next failIfInterrupted. The caller must hold table.mu.
func (r *run) interrupt(reason string) { r.interruption = cmp.Or(r.interruption, reason) }

// append applies a status that STATUS has stored. The caller must hold table.mu.
func (r *run) append(d *text.Delta, seq uint64) {
	r.seq = max(r.seq, seq)
	r.text.Append(d, seq, r.seq)
}

// preview returns the preview of an open run. It is not known if the run's text is not loaded, and its
// record is of release 0.3 or 0.4. The caller must hold table.mu.
func (r *run) preview() (p text.Preview, known bool) {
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

// pruneMissing forgets the missing deltas that have been stored since, and returns the others.
// The caller must hold table.mu.
func (r *run) pruneMissing() text.Missing { return r.missing.Prune(&r.text) }

// viewFor returns the run as the caller may see it. The caller must hold table.mu.
func (r *run) viewFor(c call) status.Run { return r.view(r.rec, c) }

// view is viewFor with a given record of the run.
func (r *run) view(rec state.Record, c call) status.Run {
	v := rec.View(c.Role, c.User, r.Family())
	if c.Role == RoleOperator {
		v.LastHeartbeat = r.lastHeartbeat.UTC()
	}
	return v
}
