package fanout

import (
	"context"
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// await returns when statuses among the messages may be handed over; false when the fan-out
// has stopped. What else comes need not wait.
func (s *upstreamSet) awaitAccessData(all []shardItem) bool {
	if s.opts.Await == nil || !slices.ContainsFunc(all, func(a shardItem) bool { return status.CarriesStatuses(a.message.Subject) }) {
		return true
	}
	return s.opts.Await(s.shared.Context) == nil
}

// awaited is the repair whose replays hand over nothing before that may be.
func withAccessGate(ctx context.Context, reader recovery.StreamReader, await func(context.Context) error) recovery.StreamReader {
	if await == nil {
		return reader
	}
	return gatedReader{reader, ctx, await}
}

type gatedReader struct {
	recovery.StreamReader
	ctx   context.Context // of the fan-out
	await func(context.Context) error
}

// Replay implements recovery.Repair.
func (a gatedReader) Replay(subject string, pos streampos.Position) recovery.Replay {
	return a.startReplay(a.StreamReader.Replay, subject, pos)
}

// Mend implements recovery.Repair.
func (a gatedReader) RecoverGap(subject string, pos streampos.Position) recovery.Replay {
	return a.startReplay(a.StreamReader.RecoverGap, subject, pos)
}

// begin waits outside of the time that reading may take, after which it is given up.
func (a gatedReader) startReplay(read func(string, streampos.Position) recovery.Replay, subject string, pos streampos.Position) recovery.Replay {
	_ = a.await(a.ctx) // with an error nothing is read any more
	return gatedReplay{read(subject, pos), a.await}
}

type gatedReplay struct {
	recovery.Replay
	await func(context.Context) error
}

// Next implements recovery.Replay.
func (r gatedReplay) Next(ctx context.Context) (recovery.Page, error) {
	page, err := r.Replay.Next(ctx)
	if err == nil {
		err = r.await(ctx) // the process may have stood still meanwhile, or be back after a cut
	}
	return page, err
}
