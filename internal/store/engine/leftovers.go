package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// PurgeLeftovers purges, on every node, the statuses and runs that this node has although their id's
// cutoff covers them. It reads this node's own copies, because the others may not have had the crash.
// One purge after an upgrade is not enough: it finds nothing until a crash has made nats-server
// rebuild its index from the blocks.
func (e *Engine) PurgeLeftovers(ctx context.Context, cutoffs map[status.ConversationID]cutoff.Cutoff) error {
	return errors.Join(
		e.purgeLeftovers(ctx, natsconf.AccountStatus, natsconf.ComponentAdmin, cutoff.Statuses, cutoffs),
		e.purgeLeftovers(ctx, natsconf.AccountState, natsconf.ComponentRuns, cutoff.Runs, cutoffs),
	)
}

func (e *Engine) purgeLeftovers(ctx context.Context, account string, purger natsconf.Component, s cutoff.Stream, cutoffs map[status.ConversationID]cutoff.Cutoff) error {
	srv := e.running()
	if srv == nil {
		return ErrNotRunning
	}
	store := filestore.Find(srv, account, string(s))
	if store == nil {
		return nil
	}
	for id, c := range cutoffs {
		p := piecewisePurge{engine: e, store: store, stream: s, purger: purger, id: id, cutoff: c}
		last, err := p.allButLastPiece(ctx)
		if err == nil && last != 0 {
			e.logger.Warn("purging messages of a deleted conversation that are still stored", "stream", string(s), "conversation", string(id))
			err = p.upTo(ctx, last)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// MakeRoomForPurge returns when the purge of a deleted conversation's statuses fits on the disk. If they
// are too many for that, it purges the oldest ones in pieces.
func (e *Engine) MakeRoomForPurge(ctx context.Context, id status.ConversationID, c cutoff.Cutoff) error {
	store, limit := e.purgeLimit(natsconf.AccountStatus, StreamStatus)
	if store == nil {
		return nil
	}
	if all, err := store.FilteredState(0, cutoff.Statuses.SubjectsOf(id)); err == nil && all.Msgs <= limit {
		return nil
	}
	p := piecewisePurge{engine: e, store: store, stream: cutoff.Statuses, purger: natsconf.ComponentAdmin, id: id, cutoff: c}
	_, err := p.allButLastPiece(ctx)
	return err
}

// piecewisePurge removes the messages that a cutoff covers, as many at a time as the disk allows. Each
// piece usually frees more space than it takes.
type piecewisePurge struct {
	engine *Engine
	store  server.StreamStore
	stream cutoff.Stream
	purger natsconf.Component
	id     status.ConversationID
	cutoff cutoff.Cutoff
}

// allButLastPiece returns the last sequence of the remaining piece, or 0 if there is none.
func (p piecewisePurge) allButLastPiece(ctx context.Context) (uint64, error) {
	for {
		last, more, err := p.nextPiece()
		switch {
		case err != nil:
			return 0, fmt.Errorf("read %s: %w", p.stream, err)
		case !more:
			return last, nil
		case last == 0:
			return 0, errDiskFull
		}
		if err := p.upTo(ctx, last); err != nil {
			return 0, err
		}
	}
}

// nextPiece returns the last sequence of the first covered messages that the disk lets one purge remove, or 0.
func (p piecewisePurge) nextPiece() (last uint64, more bool, err error) {
	var state server.StreamState
	p.store.FastState(&state)
	if !p.cutoff.Covers(p.stream, state.FirstSeq, state.FirstTime) { // retention has passed it
		return 0, false, nil
	}
	limit := sync.OnceValue(p.engine.purgeable) // most deleted conversations have no message left
	for count := uint64(0); ; count++ {
		seq, stored, err := filestore.Next(p.store, p.stream.SubjectsOf(p.id), last+1)
		if seq == 0 || !p.cutoff.Covers(p.stream, seq, stored) {
			return last, false, err
		}
		if count == limit() {
			return last, true, nil
		}
		last = seq
	}
}

func (p piecewisePurge) upTo(ctx context.Context, last uint64) error {
	request := fmt.Appendf(nil, `{"filter":%q,"seq":%d}`, p.stream.SubjectsOf(p.id), last+1)
	err := p.engine.withConn(p.purger, func(nc *nats.Conn) error {
		_, err := leader.Request(ctx, nc, "$JS.API.STREAM.PURGE."+string(p.stream), request)
		return err
	})
	if err != nil {
		return fmt.Errorf("purge %s: %w", p.stream, err)
	}
	return nil
}
