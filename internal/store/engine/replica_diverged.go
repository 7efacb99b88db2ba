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

// A partitioned or stalled leader keeps appending entries to its Raft log that are never
// committed. When it rejoins it must drop them, but drops only one per catch-up request, about
// one a second (nats-server 2.15.2, processAppendEntry). After 200 statuses its replica is
// unavailable for minutes. A snapshot from the new leader replaces its log at once.

const (
	// divergenceCheckInterval is how often a leader checks its followers' log positions.
	divergenceCheckInterval = time.Second
	// The server rejects a snapshot while a follower is catching up. With over 2 MiB of log,
	// that leaves only a few milliseconds every two seconds, so attempts repeat every
	// snapshotRetryDelay for up to snapshotTimeout. An attempt locks the stream, so the next
	// one waits at least snapshotBackoffFactor times its duration.
	snapshotRetryDelay    = 2 * time.Millisecond
	snapshotTimeout       = 5 * time.Second
	snapshotBackoffFactor = 10
)

// repairDiverged watches the streams that this server leads in the given accounts, and takes a
// snapshot when a follower's log gets shorter. stop waits for it to exit. Call stop before the
// server's Shutdown, so that no snapshot is taken of a closing store.
func repairDiverged(srv *server.Server, log *slog.Logger, accounts ...string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { repairLoop(ctx, srv, log, accounts) })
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
				continue // a consumer's group; nats-server has no API to snapshot it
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

// follower identifies a member of a Raft group within one term, because a new leader does not
// know its position at first.
type follower struct {
	account, group, name string
	term                 uint64
}

// followers returns the last log index of each follower in the groups that the server leads. It
// omits followers whose log ends before the leader's begins, because they receive the existing
// snapshot.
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

// truncatedFollowers returns the followers whose log got shorter. It omits those with an empty
// log, which have lost their data and have nothing to drop.
func truncatedFollowers(before, now map[follower]uint64) (truncated []follower) {
	for f, index := range now {
		if 0 < index && index < before[f] {
			truncated = append(truncated, f)
		}
	}
	return truncated
}

// streamOf returns the name of the stream that uses the Raft group, or "".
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

// forceSnapshot retries until a snapshot is taken, or returns the last error.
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
