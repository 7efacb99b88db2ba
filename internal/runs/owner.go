package runs

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/status"
)

// owner holds the runs for one term of leadership.
type owner struct {
	*Service
	ctx    context.Context // canceled when the term ends
	resign context.CancelFunc
	subs   []*nats.Subscription
	inbox  string // subject prefix for acknowledgements
	epoch  string
	// writesLostAt is the last time that a node found at startup that unsynced writes were
	// lost.
	writesLostAt time.Time
	// lastTick is when the loop last ran, in nanoseconds since Service.startedAt; 0 during
	// recovery.
	lastTick  atomic.Int64
	bursts    failedBursts
	journal   journal
	textReads *semaphore.Weighted // see maxTextReads; taken after run.writeMu

	deleteMu sync.RWMutex // held for writing while runs are deleted, for reading by start

	mu sync.Mutex // guards the fields below, and those of every entry and run
	index
	clock
	retention
	backlog
	sweepState
	pending    map[uint64]*pendingStatus
	token      uint64            // of the last status sent
	lastSeq    uint64            // highest known sequence of STATUS
	busy       map[*run]struct{} // may have statuses in flight, or unsaved text
	endedParts map[textKey]parts // cached by partsOf
	pages      map[pageKey]textPage

	inFlightBytes    int // see maxInFlightBytes
	overloadLoggedAt time.Time
}

// run is an open or recently ended run, or a temporary copy of an older one.
type run struct {
	*entry
	writeMu sync.Mutex // held during writes to RUNS and snapshots; taken before owner.mu

	rec                   record // Rev is 0 until it has started; changed under writeMu and owner.mu
	timeout               time.Duration
	scope                 string // makes message ids unique to this run
	stateSeq, textSeq     uint64 // last sequences in RUNS; guarded by writeMu
	recordBytes           int
	seq                   uint64        // last sequence in STATUS
	lastActivity          time.Duration // measured on owner.clock
	lastHeartbeat         time.Time     // zero if there was none in this term
	changed               chan struct{} // closed by the next event
	maintenanceQueued     bool          // scheduleMaintenance is waiting for writeMu
	interruption          string        // if set, why it must end as failed
	missing, savedMissing missingDeltas // the latter as in the stored record

	text
	awaitingJournal int              // statuses that wait for the journal
	queue           []*pendingStatus // sent to STATUS, in order
	closing         bool             // an end or a restart is being written
	deferred        []*pendingStatus // statuses that arrived while closing
}

func newOwner(s *Service) *owner {
	o := &owner{
		Service: s, inbox: s.deps.Ingest.NewInbox() + ".", pending: map[uint64]*pendingStatus{}, busy: map[*run]struct{}{},
		index: index{conversations: map[status.ConversationID]*conversation{}, open: map[*run]struct{}{}, limit: s.opts.StorageBytes},
	}
	o.journal.wake, o.textReads = make(chan struct{}, 1), semaphore.NewWeighted(maxTextReads)
	o.ctx, o.resign = context.WithCancel(s.tasks.Context())
	return o
}

// isLeader returns false if another node may have been elected.
func (o *owner) isLeader() bool {
	if !o.deps.Clustered {
		return true
	}
	ticked := time.Duration(o.lastTick.Load())
	return (ticked == 0 || time.Since(o.startedAt)-ticked <= maxStall) && o.deps.IsLeader()
}

// active reports whether this owner's term is still running.
func (o *owner) active() bool {
	if !o.isLeader() {
		o.resign()
	}
	return o.ctx.Err() == nil
}

// fail ends the term. The next one recovers from the streams.
func (o *owner) fail(err error) {
	if err != nil && o.ctx.Err() == nil {
		o.deps.Logger.Warn("runs are unavailable until they are reloaded from the streams", "error", err)
	}
	o.resign()
}

func (o *owner) close() {
	o.resign()
	for _, sub := range o.subs {
		_ = sub.Unsubscribe()
	}
	o.journal.running.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, f := range o.journal.waiting {
		o.finish(f, errUnavailable.Response())
	}
	o.journal.waiting = nil
	for r := range o.open {
		o.abandon(r, errUnavailable)
	}
}

// abandon rejects the run's statuses that have no reply yet. The caller must hold mu.
func (o *owner) abandon(r *run, reason *status.Error) {
	for _, f := range slices.Concat(r.queue, r.deferred) {
		delete(o.pending, f.token)
		o.reportUnstored(r, f, reason)
		o.finish(f, reason.Response())
	}
	r.queue, r.deferred = nil, nil
}

// subscribe subscribes without a queue group, because a stalled former owner would get a share
// of the messages.
func (o *owner) subscribe(nc *nats.Conn, subject string, h nats.MsgHandler) error {
	sub, err := nc.Subscribe(subject, h)
	if err == nil {
		o.subs = append(o.subs, sub)
		err = sub.SetPendingLimits(2*maxQueuedStatuses, 2*maxQueuedBytes)
	}
	return err
}

// tick starts the work that is due. Its goroutines exit when the term ends, at the latest.
func (o *owner) tick() {
	disrupted, contact := o.deps.Disruption()
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	o.advance(now, disrupted)
	for r := range o.busy {
		if len(r.queue) > 0 {
			o.checkAckTimeout(r.queue[0], now)
		}
		if len(r.queue) == 0 && len(r.unsaved) == 0 && r.writeMu.TryLock() { // no write is in progress
			r.writeMu.Unlock()
			delete(o.busy, r)
		}
	}
	o.startCheckpoint(now)
	o.checkTimeouts(contact)
	o.archive(now)
	o.expirePages(now)
	o.startSweep(now)
	if o.deps.Clustered && now.Sub(o.retention.read) > time.Minute { // another node may change it
		o.retention.read = now
		go func() { _, _ = o.readRetention() }()
	}
}

// scheduleMaintenance saves the run's text and applies its interruption and timeouts in the
// background. The caller must hold mu.
func (o *owner) scheduleMaintenance(r *run) {
	if r.maintenanceQueued {
		return
	}
	r.maintenanceQueued = true
	go func() {
		r.writeMu.Lock()
		defer r.writeMu.Unlock()
		o.mu.Lock()
		r.maintenanceQueued = false
		o.mu.Unlock()
		err := o.saveAndCompact(r)
		if err == nil {
			err = o.failIfInterrupted(r)
		}
		if err == nil {
			err = o.saveMissing(r)
		}
		for err == nil { // a failure has ended the term
			o.mu.Lock()
			e := o.due(r)
			o.mu.Unlock()
			if e == nil {
				return
			}
			err = o.commit(r, *e, nil)
		}
	}()
}
