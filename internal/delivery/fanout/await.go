package fanout

import (
	"context"
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

// UseCutoffs drops the statuses of deleted conversations, which may have waited for Options.Await since
// before the deletion, or are still in the replay cache. Call it before the first subscription.
func (f *Fanout) UseCutoffs(cutoffs cutoff.Lookup) { f.set.shared.Cutoffs = cutoffs }

// awaitAccessData blocks until statuses may be delivered, unless the batch contains none. It
// returns false if the wait fails, as it does when the fan-out stops.
func (s *upstreamSet) awaitAccessData(all []shardItem) bool {
	if s.opts.Await == nil || !slices.ContainsFunc(all, func(a shardItem) bool { return status.CarriesStatuses(a.message.Subject) }) {
		return true
	}
	s.awaiting.Add(1)
	defer s.awaiting.Add(-1)
	return s.opts.Await(s.shared.Context) == nil
}

// hasAccessData reports whether statuses may be delivered without waiting.
func (s *upstreamSet) hasAccessData() bool {
	if s.opts.Await == nil {
		return true
	}
	now, cancel := context.WithCancel(s.shared.Context)
	cancel()
	return s.opts.Await(now) == nil
}

// withAccessGate wraps reader so that its replays return no statuses until await allows it.
func withAccessGate(ctx context.Context, reader recovery.StreamReader, await func(context.Context) error) recovery.StreamReader {
	if await == nil {
		return reader
	}
	return gatedReader{reader, ctx, await}
}

type gatedReader struct {
	recovery.StreamReader
	ctx   context.Context // the fan-out's context
	await func(context.Context) error
}

// Replay implements recovery.StreamReader.
func (r gatedReader) Replay(subject string, pos streampos.Position) recovery.Replay {
	return r.startReplay(r.StreamReader.Replay, subject, pos)
}

// RecoverGap implements recovery.StreamReader.
func (r gatedReader) RecoverGap(subject string, pos streampos.Position) recovery.Replay {
	return r.startReplay(r.StreamReader.RecoverGap, subject, pos)
}

// Search implements recovery.StreamReader.
func (r gatedReader) Search(subject string, pos streampos.Position, rewind recovery.Rewind) recovery.Search {
	_ = r.await(r.ctx) // as in startReplay
	return gatedSearch{r.StreamReader.Search(subject, pos, rewind), r.await}
}

// startReplay waits before it creates the replay, so that the wait does not count against the
// read timeout.
func (r gatedReader) startReplay(read func(string, streampos.Position) recovery.Replay, subject string, pos streampos.Position) recovery.Replay {
	_ = r.await(r.ctx) // fails only when the fan-out stops, which ends reading too
	return gatedReplay{read(subject, pos), r.await}
}

type gatedReplay struct {
	recovery.Replay
	await func(context.Context) error
}

// Next implements recovery.Replay.
func (r gatedReplay) Next(ctx context.Context) (recovery.Page, error) {
	page, err := r.Replay.Next(ctx)
	if err == nil {
		err = r.await(ctx) // the node may have been stalled or partitioned during the read
	}
	return page, err
}

type gatedSearch struct {
	recovery.Search
	await func(context.Context) error
}

// Next implements recovery.Replay.
func (s gatedSearch) Next(ctx context.Context) (recovery.Page, error) {
	return gatedReplay{s.Search, s.await}.Next(ctx)
}
