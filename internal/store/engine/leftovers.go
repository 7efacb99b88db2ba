package engine

import (
	"context"
	"errors"
	"fmt"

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
		last, err := lastCovered(store, s, id, c)
		if err != nil {
			return fmt.Errorf("read %s: %w", s, err)
		} else if last == 0 {
			continue
		}
		if err := e.CheckPurge(); err != nil {
			return err
		}
		e.logger.Warn("purging messages of a deleted conversation that are still stored", "stream", string(s), "conversation", string(id))
		request := fmt.Appendf(nil, `{"filter":%q,"seq":%d}`, s.SubjectsOf(id), last+1)
		err = e.withConn(purger, func(nc *nats.Conn) error {
			_, err := leader.Request(ctx, nc, "$JS.API.STREAM.PURGE."+string(s), request)
			return err
		})
		if err != nil {
			return fmt.Errorf("purge %s: %w", s, err)
		}
	}
	return nil
}

// lastCovered returns the sequence of a conversation's last message that c covers, or 0.
func lastCovered(store server.StreamStore, s cutoff.Stream, id status.ConversationID, c cutoff.Cutoff) (last uint64, err error) {
	var state server.StreamState
	store.FastState(&state)
	if !c.Covers(s, state.FirstSeq, state.FirstTime) { // retention has passed it
		return 0, nil
	}
	for {
		seq, stored, err := filestore.Next(store, s.SubjectsOf(id), last+1)
		if seq == 0 || !c.Covers(s, seq, stored) {
			return last, err
		}
		last = seq
	}
}
