package runs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Crash ends the service without saving anything.
func (s *Service) Crash() {
	s.tasks.Stop()
}

// Recovered reports whether an owner serves the runs.
func (s *Service) Recovered() bool {
	o := s.owner.Load()
	return o != nil && o.confirmActive()
}

// Elapse lets time pass for timeouts and for ended runs in memory.
func (s *Service) Elapse(d time.Duration) {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	o.table.clock.Elapsed += d
	o.table.checkAllSoonLocked()
	o.table.archiveLocked(time.Now().Add(d))
}

// ShortenQueueTimeout makes a queued run time out soon. Elapse does not affect that timeout.
func (s *Service) ShortenQueueTimeout(c status.ConversationID, run string) {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	if r := o.table.loaded[o.table.catalog.Lookup(c, run)]; r != nil {
		rec := r.rec
		rec.QueueTimeout = "100ms"
		r.timer.SetTimeout(&rec)
		o.table.checkSoonLocked(r.Entry)
	}
}

// PostponeRollovers leaves the text of this term in the journal.
func (s *Service) PostponeRollovers() {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	o.batcher.rolledOverAt = time.Now().Add(time.Hour)
}

// StartsDueRollover makes a rollover due, and reports whether a tick starts it. The journal must
// have been written.
func (s *Service) StartsDueRollover() bool {
	o := s.owner.Load()
	o.table.mu.Lock()
	o.batcher.rolledOverAt = time.Time{}
	o.table.mu.Unlock()
	o.tick()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	return !o.batcher.dirty
}

// RollOver moves the journal into chunks.
func (s *Service) RollOver() error { return s.owner.Load().batcher.rollOver() }

// AwaitsWatermark reports whether the watermark lies before a sequence of STATUS.
func (s *Service) AwaitsWatermark(seq uint64) bool {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	return o.table.watermark < seq
}

// MoveWatermark moves the watermark to the end of STATUS.
func (s *Service) MoveWatermark() { s.latest.Load().marker.move(0, 0) }

// WatermarkLag is how far the watermark may lag if no run is behind its record.
const WatermarkLag = minWatermarkLag

// Announced reports whether the term has told the nodes that any run may have changed.
func (s *Service) Announced() bool {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	return o.table.announced
}

// HoldTextReads delays the reads of whole texts until resume is called.
func (s *Service) HoldTextReads() (resume func()) {
	reads := s.owner.Load().storage.textReads
	_ = reads.Acquire(context.Background(), maxTextReads)
	return func() { reads.Release(maxTextReads) }
}

// HoldJournal delays writes to the journal until resume is called.
func (s *Service) HoldJournal() (resume func()) {
	j := s.owner.Load().batcher
	j.writeMu.Lock()
	return j.writeMu.Unlock
}

// Victims counts the runs that an eviction would take now.
func (s *Service) Victims() int {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	return len(o.table.catalog.PlanEviction(time.Now()))
}

// HoldWrites delays the run's writes to RUNS until resume is called.
func (s *Service) HoldWrites(c status.ConversationID, run string) (resume func()) {
	o := s.owner.Load()
	o.table.mu.Lock()
	r := o.table.loaded[o.table.catalog.Lookup(c, run)]
	o.table.mu.Unlock()
	r.writeMu.Lock()
	return r.writeMu.Unlock
}

// SuspendMaintenance keeps the run from being changed in the background, as a long queue would.
func (s *Service) SuspendMaintenance(c status.ConversationID, run string) {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	o.table.loaded[o.table.catalog.Lookup(c, run)].maintenanceQueued = true
}

// InMemory counts the runs whose records are in memory.
func (s *Service) InMemory() int {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	return len(o.table.loaded)
}

// ScopedID returns the message id under which a run stores a status of the category engine.
func (s *Service) ScopedID(c status.ConversationID, run, id string) string {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	return string(c) + ".engine" + o.table.loaded[o.table.catalog.Lookup(c, run)].scope + "." + id
}

// Settle waits until both streams have processed what was sent on these connections.
func Settle(ctx context.Context, deps Deps) error {
	_, _, err := journal.New(deps.Ingest, deps.Reads, deps.State, journal.Disk{}, deps.Logger).AwaitEarlierWrites(ctx)
	return err
}

// AckTimeout is how long a status may wait while STATUS makes no progress.
const AckTimeout = ackTimeout

// LoseAcknowledgements makes the owner ignore the acknowledgements that it is waiting for.
func (s *Service) LoseAcknowledgements() {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	clear(o.pipeline.pending)
}

// AssumeRetention replaces the owner's copy of the age limit of STATUS, until it reads it again.
func (s *Service) AssumeRetention(maxAge time.Duration) {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	o.table.catalog.StatusMaxAge = maxAge
}

// InFlight returns the bytes of the statuses that wait for storage, and their limit.
func (s *Service) InFlight() (bytes, limit int) {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	return o.pipeline.inFlightBytes, maxInFlightBytes
}

// AcceptForwarded makes a standalone owner serve StatusSubject.
func (s *Service) AcceptForwarded() (*nats.Subscription, error) {
	o := s.owner.Load()
	err := o.subscribe(o.deps.Ingest, StatusSubject, (&forwarded{owner: o, service: s}).handleStatus)
	return o.subs[len(o.subs)-1], errors.Join(err, o.deps.Ingest.FlushTimeout(testkit.WaitLimit))
}

// AcceptLost subscribes the owner to other nodes' losses, as in a cluster.
func (s *Service) AcceptLost() error {
	o := s.owner.Load()
	_, err := s.deps.State.Subscribe(lostSubject, (&forwarded{owner: o, service: s}).handleLost)
	return err
}

// FailWrites makes RUNS reject this term's writes of records and journal entries.
func (s *Service) FailWrites() {
	o := s.owner.Load()
	o.table.mu.Lock()
	all := slices.Collect(maps.Values(o.table.loaded))
	o.table.mu.Unlock()
	for _, r := range all {
		r.writeMu.Lock()
		r.stateSeq++
		r.writeMu.Unlock()
	}
	defer s.HoldJournal()()
	o.batcher.stored = append(o.batcher.stored, 1<<62)
}

// MaintenanceSlots is how many background writes one job or conversation has in progress at most.
const MaintenanceSlots = maintenanceSlotsPerKey

// QueueLimit returns the limit on queued runs that is in effect.
func (s *Service) QueueLimit() int { return s.opts.Queued }

// SweepAt deletes what has expired by a time, unless a sweep is in progress.
func (s *Service) SweepAt(now time.Time) {
	o := s.owner.Load()
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	o.sweeper.startSweepLocked(now)
}
