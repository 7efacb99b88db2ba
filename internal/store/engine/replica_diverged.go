package engine

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A leader that is cut off, or stands still, goes on writing entries to its RAFT log that
// nobody takes over. When it is back it has to drop them, and drops one for each request to
// be caught up, about one a second (nats-server 2.15.2, processAppendEntry): 200 statuses keep
// it from its stream for minutes. A snapshot of the new leader replaces its log at once.

const (
	// divergedEvery is how often a leader looks how far its followers are.
	divergenceCheckInterval = time.Second
	// A snapshot is refused while a follower is being caught up. With over 2 MiB of log that
	// is always, but for some ms in every two seconds: so it is tried every snapshotEvery, for
	// snapshotFor. A try locks the stream, which is left alone restPerTry times as long.
	snapshotRetryDelay    = 2 * time.Millisecond
	snapshotTimeout       = 5 * time.Second
	snapshotBackoffFactor = 10
)

// repairDiverged has the server take a snapshot of each stream of the accounts that it leads and
// of which a follower's log gets shorter. stop returns when that has ended, and comes before the
// server's Shutdown, so that no snapshot is taken of a store that is being closed.
func repairDiverged(srv *server.Server, log *slog.Logger, accounts ...string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { repairLoop(ctx, srv, log, accounts) }) // ends with stop
	return func() {
		cancel()
		running.Wait()
	}
}

func repairLoop(ctx context.Context, srv *server.Server, log *slog.Logger, accounts []string) {
	var before map[follower]uint64
	for pause.For(ctx.Done(), divergenceCheckInterval) {
		now := followers(srv, accounts)
		for _, f := range truncatedFollowers(before, now) {
			stream := streamOf(srv, f.account, f.group)
			if stream == "" {
				continue // a consumer's group: nats-server has no call for a snapshot of one
			}
			if err := forceSnapshot(ctx, srv, f.account, stream); err == nil {
				log.Info("a follower has uncommitted entries that diverge from the leader; took a snapshot to repair it", "node", f.name, "stream", stream)
			} else if ctx.Err() == nil {
				log.Warn("a follower has uncommitted entries that diverge from the leader; failed to take a snapshot to repair it", "node", f.name, "stream", stream, "error", err)
			}
		}
		before = now
	}
}

// follower is a server in a RAFT group, in one term: a new leader knows nothing of it at first.
type follower struct {
	account, group, name string
	term                 uint64
}

// followers are those of the groups that the server leads, with the last index of their logs.
// One whose log ends before the leader's begins is left out: it gets the snapshot that there is.
func followers(srv *server.Server, accounts []string) map[follower]uint64 {
	all := map[follower]uint64{}
	for _, account := range accounts {
		for name, group := range (*srv.Raftz(&server.RaftzOptions{AccountFilter: account}))[account] {
			if group.State != server.Leader.String() {
				continue
			}
			for _, peer := range group.Peers {
				if peer.LastReplicatedIndex+1 >= group.WAL.FirstSeq {
					all[follower{account, name, peer.Name, group.Term}] = peer.LastReplicatedIndex
				}
			}
		}
	}
	return all
}

// goneBack are those whose log is shorter than it was. One that has none, as its folder is
// lost, has nothing to drop.
func truncatedFollowers(before, now map[follower]uint64) (truncated []follower) {
	for f, index := range now {
		if 0 < index && index < before[f] {
			truncated = append(truncated, f)
		}
	}
	return truncated
}

// streamOf names the stream that has the RAFT group; "" for none.
func streamOf(srv *server.Server, account, group string) string {
	detail, err := srv.JszAccount(&server.JSzOptions{Account: account, Streams: true, RaftGroups: true})
	if err != nil {
		return ""
	}
	for _, stream := range detail.Streams {
		if stream.RaftGroup == group {
			return stream.Name
		}
	}
	return ""
}

// forceSnapshot returns when one is taken, or with the last refusal.
func forceSnapshot(ctx context.Context, srv *server.Server, account, stream string) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	for srv.JetStreamIsStreamLeader(account, stream) {
		startedAt := time.Now()
		err := srv.JetStreamSnapshotStream(account, stream)
		if err == nil || !pause.For(ctx.Done(), max(snapshotRetryDelay, snapshotBackoffFactor*time.Since(startedAt))) {
			return err
		}
	}
	return errors.New("this node is no longer the stream leader")
}
