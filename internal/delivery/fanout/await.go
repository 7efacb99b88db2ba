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
func (s *feedSet) await(all []arrival) bool {
	if s.opts.Await == nil || !slices.ContainsFunc(all, func(a arrival) bool { return status.CarriesStatuses(a.message.Subject) }) {
		return true
	}
	return s.opts.Await(s.shared.Context) == nil
}

// awaited is the repair whose replays hand over nothing before that may be.
func awaited(ctx context.Context, repair recovery.Repair, await func(context.Context) error) recovery.Repair {
	if await == nil {
		return repair
	}
	return awaiting{repair, ctx, await}
}

type awaiting struct {
	recovery.Repair
	ctx   context.Context // of the fan-out
	await func(context.Context) error
}

// Replay implements recovery.Repair.
func (a awaiting) Replay(subject string, place streampos.Position) recovery.Replay {
	return a.begin(a.Repair.Replay, subject, place)
}

// Mend implements recovery.Repair.
func (a awaiting) Mend(subject string, place streampos.Position) recovery.Replay {
	return a.begin(a.Repair.Mend, subject, place)
}

// begin waits outside of the time that reading may take, after which it is given up.
func (a awaiting) begin(read func(string, streampos.Position) recovery.Replay, subject string, place streampos.Position) recovery.Replay {
	_ = a.await(a.ctx) // with an error nothing is read any more
	return awaitingReplay{read(subject, place), a.await}
}

type awaitingReplay struct {
	recovery.Replay
	await func(context.Context) error
}

// Next implements recovery.Replay.
func (r awaitingReplay) Next(ctx context.Context) (recovery.Piece, error) {
	piece, err := r.Replay.Next(ctx)
	if err == nil {
		err = r.await(ctx) // the process may have stood still meanwhile, or be back after a cut
	}
	return piece, err
}
