package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// CutoffNow returns a cutoff that covers every status and run that is stored now.
func CutoffNow(ctx context.Context, e *Engine) (cutoff.Cutoff, error) {
	statuses, err := e.leaderState(ctx, natsconf.ComponentStreams, StreamStatus)
	if err != nil {
		return cutoff.Cutoff{}, err
	}
	runs, err := e.leaderState(ctx, natsconf.ComponentStateStreams, StreamRuns)
	missing, _ := errors.AsType[*status.Error](err)
	if err != nil && (missing == nil || missing.ErrCode != int(jetstream.JSErrCodeStreamNotFound)) { // older data nodes have no RUNS
		return cutoff.Cutoff{}, err
	}
	latest := slices.MaxFunc([]time.Time{time.Now(), statuses.LastTime, runs.LastTime}, time.Time.Compare)
	return cutoff.Cutoff{Statuses: statuses.LastSeq, Runs: runs.LastSeq, Time: latest}, nil
}

func (e *Engine) leaderState(ctx context.Context, component natsconf.Component, stream string) (jetstream.StreamState, error) {
	var info jetstream.StreamInfo
	err := e.withConn(component, func(nc *nats.Conn) error {
		reply, err := leader.Request(ctx, nc, "$JS.API.STREAM.INFO."+stream, nil)
		if err != nil {
			return err
		}
		return json.Unmarshal(reply, &info)
	})
	return info.State, err
}

// PurgeLeftovers purges, on every node, the statuses and runs that this node has although their id's
// cutoff covers them. It reads this node's own copies, because the others may not have had the crash.
func PurgeLeftovers(ctx context.Context, e *Engine, cutoffs map[status.ConversationID]cutoff.Cutoff) error {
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
