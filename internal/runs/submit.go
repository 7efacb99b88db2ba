package runs

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// lookupTimeout bounds how long a status waits for RUNS while there is no owner.
const lookupTimeout = 500 * time.Millisecond

// Wants reports whether a status must be submitted to a batch, rather than be stored directly.
func (s *Service) Wants(valid *ingest.Status) bool {
	return valid.NamesRun() || s.routes.forwardsToOwner(valid.Conversation)
}

// MayWant reports whether Wants could be true for a payload that is not parsed yet. It allocates nothing.
func (s *Service) MayWant(c status.ConversationID, _ status.Category, payload []byte) bool {
	return ingest.MayNameRun(payload) || s.routes.forwardsToOwner(c)
}

// NewBatch returns a batch for validated statuses. On Flush, they go together to the stream, or to the
// owner on another node.
func (s *Service) NewBatch(order ingest.Order) ingest.RunBatch {
	return &batch{service: s, order: order}
}

type batch struct {
	service *Service
	order   ingest.Order
	// At most one of these holds unsent statuses. Either may be nil.
	owner  *owner
	remote *remoteBatch
}

func (b *batch) Submit(valid *ingest.Status) ingest.Verdict {
	s := b.service
	if !s.Wants(valid) {
		return ingest.Ordinary
	}
	if err := s.deps.CheckWritable(); err != nil {
		return ingest.Rejected(status.ErrUnavailable.Withf("%v: publish again with the same id", err))
	}
	if o := s.owner.Load(); o != nil && o.confirmActive() {
		b.remote.flush()
		b.owner = o // an earlier one has flushed its pipeline at the end of its term
		return o.acceptor.submit(valid)
	}
	if !s.deps.Clustered || !s.deps.HasOwner() {
		b.Flush()
		return s.submitWithoutOwner(valid)
	}
	if b.remote == nil {
		b.remote = newRemoteBatch(&s.deps, b.order)
	}
	s.routes.noteForwarded(valid)
	if err := b.remote.add(valid); err != nil {
		return ingest.Rejected(errUnavailable)
	}
	return ingest.Taken
}

func (b *batch) Flush() {
	if b.owner != nil {
		b.owner.pipeline.flush()
		b.owner = nil
	}
	b.remote.flush()
}

// submitWithoutOwner accepts a status unless it may belong to a started or deleted run. The lookup delays
// later statuses, so lookups are suspended briefly after one fails.
func (s *Service) submitWithoutOwner(valid *ingest.Status) ingest.Verdict {
	if !valid.NamesRun() {
		return ingest.Ordinary
	}
	if len(valid.Impersonates) > 1 || time.Since(s.startedAt) < time.Duration(s.skipLookupsUntil.Load()) {
		return ingest.Rejected(errUnavailable)
	}
	run := valid.Run.Run
	if valid.Impersonates != nil {
		run = valid.Impersonates[0]
	}
	if o := s.latest.Load(); o != nil && o.table.knows(valid.Conversation, run) { // retries must not slow its recovery
		return ingest.Rejected(errUnavailable)
	}
	ctx, cancel := context.WithTimeout(s.tasks.Context(), lookupTimeout)
	defer cancel()
	stored, err := s.store.Record(ctx, journal.Key{Conversation: valid.Conversation, Run: run})
	mayBeKnown := stored.Seq != 0
	if err == nil && !mayBeKnown {
		mayBeKnown, err = s.store.HasTombstones(ctx, valid.Conversation)
	}
	if err == nil && !mayBeKnown {
		return s.passthrough.storeWithoutRun(valid)
	}
	if err != nil {
		s.skipLookupsUntil.Store(int64(time.Since(s.startedAt) + lookupTimeout))
	}
	return ingest.Rejected(errUnavailable)
}
