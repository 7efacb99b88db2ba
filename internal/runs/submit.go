package runs

import (
	"bytes"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// lookupTimeout bounds how long a status waits for RUNS while there is no owner.
const lookupTimeout = 500 * time.Millisecond

// Wants reports whether a status must be submitted to a batch, rather than be stored directly. The
// payload may not be validated yet. Wants allocates nothing.
func (s *Service) Wants(c status.ConversationID, _ status.Category, payload []byte) bool {
	return mayNameRun(payload) || s.routes.forwardsToOwner(c)
}

// mayNameRun reports whether JSON may have the field "run", in any letter case or with escapes.
func mayNameRun(payload []byte) bool {
	for rest := payload; ; {
		i := bytes.IndexAny(rest, `"\`)
		if i < 0 || len(rest)-i < len(`"run"`) {
			return false
		}
		found := rest[i : i+len(`"run"`)]
		isEscapedLetter := string(found[:4]) == `\u00` && found[4] >= '4' && found[4] <= '7'
		if isEscapedLetter || (found[4] == '"' && bytes.EqualFold(found, []byte(`"run"`))) {
			return true
		}
		rest = rest[i+1:]
	}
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
	if !valid.NamesRun() && !s.routes.forwardsToOwner(valid.Conversation) {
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

// submitWithoutOwner accepts a status unless it may belong to a started run. The lookup delays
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
	hasNoRecord := err == nil && stored.Seq == 0
	// RUNS is missing if all data nodes run a version without runs, but also during a restore.
	runsNeverExisted := err != nil && journal.IsNoStream(err) && !s.hadOwner.Load()
	if hasNoRecord || runsNeverExisted {
		return s.relay.storeWithoutRun(valid)
	}
	if err != nil {
		s.skipLookupsUntil.Store(int64(time.Since(s.startedAt) + lookupTimeout))
	}
	return ingest.Rejected(errUnavailable)
}
