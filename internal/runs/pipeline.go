package runs

import (
	"runtime"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// Publishers that do not wait for acknowledgements can outrun storage. The owner then stops
// taking their statuses, which wait in intake or, if they come from another node, in the
// subscription to StatusSubject. Both reject what they cannot hold.

const (
	// maxInFlight is how many statuses of a run may wait for storage.
	maxInFlight = 8000
	// maxInFlightBytes limits those of all runs, each counted with statusOverhead. A run without
	// any may still send one.
	maxInFlightBytes = 16 << 20
	statusOverhead   = 1 << 10
)

// pipeline follows each status of a run from its way to STATUS until its publisher has a reply.
type pipeline struct {
	*term
	table       *table
	inbox       string        // subject prefix for acknowledgements
	onFullChunk func(*run)    // called under table.mu
	wake        chan struct{} // tells the batcher that statuses are waiting
	outbox      outbox
	uncommitted *commitQueue[*pendingStatus] // see Deps.CommitsStatuses

	// Guarded by table.mu.
	pending       map[string]*pendingStatus // by ackSubject, until STATUS replies
	freeSubjects  []string                  // see reuseAckSubjectLocked
	freePending   []*pendingStatus          // see recycleLocked
	subject       []byte                    // a buffer
	pace          pace
	token         uint64           // of the last status sent
	waiting       []*pendingStatus // deltas for the journal, and the replies that must not overtake them
	inFlightBytes int              // see maxInFlightBytes
	streamProgress
}

// pendingStatus is a run's status that awaits its acknowledgement.
type pendingStatus struct {
	text.Delta
	run         *run
	token       uint64
	ackSubject  string         // on which STATUS replies
	followsPace bool           // a library has merged its text
	attempt     status.Attempt // 0 for the first
	begins      bool           // it reports the start of an attempt
	tracked     int            // its share of pipeline.inFlightBytes
	sent        time.Time
	reply       []byte        // the publisher's reply subject
	response    []byte        // empty until known
	settled     chan struct{} // closed when it leaves the queue; nil if nobody waits

	hasPublishersID bool // see ingest.IsPublishersID
	awaitsCommit    bool // STATUS has replied, but a power cut could undo that
}

func (ps *pendingStatus) hasReplySubject() bool { return len(ps.reply) > 0 }

// isPlain reports whether its publisher learns of no rejection. The intake may still wait for the reply.
func (ps *pendingStatus) isPlain() bool { return replysubject.IsPlain(textenc.BorrowString(ps.reply)) }

func (ps *pendingStatus) hasResponse() bool { return len(ps.response) > 0 }

// setResponse copies the response, because recycleLocked keeps the buffer.
func (ps *pendingStatus) setResponse(response []byte) {
	ps.response = append(ps.response[:0], response...)
}

// newPendingLocked copies the reply subject.
func (p *pipeline) newPendingLocked(delta text.Delta, reply []byte) *pendingStatus {
	var pending *pendingStatus
	if last := len(p.freePending) - 1; last >= 0 {
		pending = p.freePending[last]
		p.freePending = p.freePending[:last]
	} else {
		pending = new(pendingStatus)
	}
	pending.Delta = delta
	pending.reply = append(pending.reply, reply...)
	pending.sent = time.Now()
	return pending
}

// recycleLocked lets newPendingLocked reuse a delta that has its reply, and to which nothing refers any more.
func (p *pipeline) recycleLocked(pending *pendingStatus) {
	if len(p.freePending) < maxSpareBytes/statusOverhead {
		*pending = pendingStatus{reply: pending.reply[:0], response: pending.response[:0]}
		p.freePending = append(p.freePending, pending)
	}
}

func newPipeline(t *table, onFullChunk func(*run)) *pipeline {
	p := &pipeline{
		term:        t.term,
		table:       t,
		inbox:       t.deps.Ingest.NewInbox() + ".",
		onFullChunk: onFullChunk,
		wake:        make(chan struct{}, 1),
		outbox:      outbox{writer: inproc.NewWriter(t.deps.Ingest)},
		pending:     map[string]*pendingStatus{},
		pace:        newPace(runtime.GOMAXPROCS(0)),
	}
	p.uncommitted = newCommitQueue(p.ctx, p.store.CommitStatuses, p.applyCommitted)
	return p
}

func (p *pipeline) start() error {
	acks, err := inproc.Subscribe(p.deps.Ingest, p.inbox+"*", "", inproc.Handler{Message: p.handleAck, Idle: p.flush})
	if err == nil {
		p.subs = append(p.subs, acks)
	}
	return err
}

func (p *pipeline) hasRoomLocked(r *run) bool {
	n := len(r.queue) + len(r.deferred) + r.awaitingJournal
	if n == 0 {
		return true
	}
	return n < maxInFlight && p.inFlightBytes < maxInFlightBytes
}

// trackLocked counts a status as in flight until finishLocked.
func (p *pipeline) trackLocked(pending *pendingStatus) {
	if pending.tracked == 0 {
		pending.tracked = pending.Size + statusOverhead
		p.inFlightBytes += pending.tracked
	}
}

// sendLocked passes a status to the outbox. The lock gives the run's queue the same order as the stream.
func (p *pipeline) sendLocked(r *run, pending *pendingStatus, header natsproto.Header, data []byte) {
	p.trackLocked(pending)
	p.token++
	pending.run = r
	pending.token = p.token
	if len(r.queue) == 0 && !r.Deleted {
		p.table.busy[r] = struct{}{}
	}
	pending.ackSubject = p.takeAckSubjectLocked()
	p.pending[pending.ackSubject] = pending
	r.queue = append(r.queue, pending)
	p.subject = ingest.AppendSubject(p.subject[:0], r.Conversation, pending.Category)
	p.outbox.add(outgoing{subject: p.subject, reply: pending.ackSubject, header: header, data: data})
}

func (p *pipeline) takeAckSubjectLocked() string {
	last := len(p.freeSubjects) - 1
	if last < 0 {
		return p.inbox + strconv.FormatUint(p.token, 10)
	}
	subject := p.freeSubjects[last]
	p.freeSubjects = p.freeSubjects[:last]
	return subject
}

// reuseAckSubjectLocked lets nats-server find a later status's subject in its caches. In a cluster, two
// leaders may reply to one status, and the second reply would be taken for that of the later one.
func (p *pipeline) reuseAckSubjectLocked(subject string) {
	if !p.deps.Clustered {
		p.freeSubjects = append(p.freeSubjects, subject)
	}
}

// handleAck applies the statuses at the head of a run's queue, and replies to their publishers.
// It runs in the read loop of Deps.Ingest, so no goroutine may wait for a reply while holding
// table.mu.
func (p *pipeline) handleAck(m *inproc.Msg) {
	response := m.Data
	if len(response) == 0 { // no responders
		response = errUnavailable.Response()
	}
	active := p.confirmActive()
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	pending := p.pending[string(m.Subject)]
	if pending == nil || !active || p.ctx.Err() != nil { // a deposed owner must not acknowledge
		return
	}
	delete(p.pending, pending.ackSubject)
	p.reuseAckSubjectLocked(pending.ackSubject)
	pending.setResponse(response)
	if p.deps.CommitsStatuses {
		pending.awaitsCommit = true
		p.uncommitted.add(pending)
		return
	}
	p.applyAcknowledgedLocked(pending.run)
}

// applyCommitted is the release of pipeline.uncommitted. Only now does a run learn of its statuses, so
// RUNS never names a sequence that STATUS may use again after a power cut.
func (p *pipeline) applyCommitted(committed []*pendingStatus, err error) (window time.Duration) {
	if err != nil {
		p.fail(err)
	}
	defer p.flush()
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	for _, pending := range committed {
		if p.ctx.Err() != nil {
			return 0
		}
		pending.awaitsCommit = false
		p.applyAcknowledgedLocked(pending.run)
	}
	return windowAfter(len(committed), len(p.table.busy), crowdedCommitWindow)
}

// applyAcknowledgedLocked removes the statuses that STATUS has replied to from the head of a run's
// queue, and applies them in order.
func (p *pipeline) applyAcknowledgedLocked(run *run) {
	for len(run.queue) > 0 && run.queue[0].hasResponse() && !run.queue[0].awaitsCommit {
		pending := run.queue[0]
		ack := journal.ParseAck(pending.response)
		if ack.Error != nil && ack.Error.Code >= 500 {
			p.fail(ack.Error)
			return
		}
		run.dequeueLocked()
		if p.deps.OnSequence != nil {
			p.deps.OnSequence(ack.Seq)
		}
		// If the run does not know a duplicate, a deposed owner stored it late, so it is
		// appended now.
		if ack.Error == nil && (ack.Seq > run.seq || run.text.Lacks(&pending.Delta, ack.Seq)) {
			p.applyStoredLocked(run, pending, ack.Seq)
		} else {
			p.releaseLocked(run, pending)
			p.reportUnstoredLocked(run, pending, ack.Error)
		}
		if run.text.Drafts() > 1 { // a chunk is complete
			p.onFullChunk(run)
		}
		pending.settle()
		p.replyAfterJournalLocked(run, pending, pending.response)
	}
}

// dequeueLocked removes the first status from the run's queue.
func (r *run) dequeueLocked() {
	r.queue[0] = nil
	if len(r.queue) == 1 {
		r.queue = r.queue[:0] // keeps its capacity for the next status
	} else {
		r.queue = r.queue[1:]
	}
}

// applyStoredLocked adds a status that STATUS has stored at seq to its run.
func (p *pipeline) applyStoredLocked(r *run, pending *pendingStatus, seq uint64) {
	r.appendLocked(&pending.Delta, seq)
	if pending.begins {
		r.text.Begin(seq)
	}
	previewsTitle := pending.begins && r.rec.Title != ""
	if pending.HasPart() || previewsTitle {
		p.table.catalog.NoteOutput(r.Entry, seq)
	}
	if seq > p.table.lastSeq {
		p.table.lastSeq = seq
		p.stored = pending.token
		p.storedAt = p.table.clock.TickedAt
	}
}

// releaseLocked undoes reserveLocked for a status that has left the queue without being stored.
func (p *pipeline) releaseLocked(r *run, pending *pendingStatus) {
	r.text.Release(&pending.Delta, func(yield func(*text.Delta) bool) {
		for _, later := range r.queue {
			if !yield(&later.Delta) {
				return
			}
		}
	})
	p.table.catalog.ResizeText(r.Entry, -len(pending.Text))
}

func (ps *pendingStatus) settle() {
	if ps.settled != nil {
		close(ps.settled)
		ps.settled = nil
	}
}

// drain waits for the statuses that the run has sent so far. The caller must hold r.writeMu.
func (p *pipeline) drain(r *run) error {
	p.table.mu.Lock()
	if len(r.queue) == 0 {
		p.table.mu.Unlock()
		return p.ctx.Err()
	}
	settled := make(chan struct{})
	r.queue[len(r.queue)-1].settled = settled
	p.table.mu.Unlock()
	var timeout <-chan time.Time
	if p.recovering() { // after recovery, tick watches the queue
		timeout = time.After(requestTimeout)
	}
	select {
	case <-settled:
	case <-p.ctx.Done():
	case <-timeout:
		p.fail(errNoAck)
	}
	return p.ctx.Err()
}

// closeAttempt is drain, and defers later statuses until replyToDeferredLocked.
func (p *pipeline) closeAttempt(r *run) error {
	p.table.mu.Lock()
	r.closing = true
	p.table.mu.Unlock()
	return p.drain(r)
}
