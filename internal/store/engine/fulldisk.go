package engine

import (
	"context"
	"fmt"
	"math"
	"slices"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/diskspace"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/watchdog"
)

// No purge may reach a full disk: see diskspace.Reserve. Only the deletion of a conversation and the
// expiry of delete markers purge. A standalone server checks the disk first, and the streams stay
// readable. A node of a cluster also applies the purges of other nodes, so it shuts its JetStream down,
// and uses theirs. The compaction of a Raft log is as dangerous as a purge.

const (
	// stepDownTimeout limits the wait for this node's own reply.
	stepDownTimeout = 500 * time.Millisecond
	// fullDiskInterval is how often WatchDisk looks while the disk stays full.
	fullDiskInterval = 100 * time.Millisecond
	// largestPurge spares a server with gigabytes of free space from counting messages.
	largestPurge = 1 << 24
)

var errDiskFull = fmt.Errorf("the streams are not writable: %w", syscall.ENOSPC)

// busyStreams would soon use up the reserve.
var busyStreams = []string{StreamStatus, StreamRuns, StreamCheckpoints, StreamWebhooks}

func (e *Engine) newDiskGauge() *diskspace.Reserve {
	return diskspace.NewReserve(func() (diskspace.Space, bool) { return diskspace.Of(e.StoreDir()) })
}

// CheckSpace returns an error while the disk of a standalone server counts as full. Routine writes must
// then wait. It measures the disk at each call.
func (e *Engine) CheckSpace() error {
	if !e.conf.Clustered() && e.disk.Check() != nil {
		return errDiskFull
	}
	return nil
}

// CheckRunsPurge returns an error if the tombstones of a purge in RUNS might not fit on the disk.
func (e *Engine) CheckRunsPurge(filter string) error {
	store, limit := e.purgeLimit(natsconf.AccountState, StreamRuns)
	if store == nil {
		return nil
	}
	matching, err := store.FilteredState(0, filter)
	if err == nil && matching.Msgs > limit {
		return errDiskFull
	}
	return err
}

// purgeLimit returns a stream, and how many messages one purge may remove from it. The stream is nil
// if there is no need for a limit.
func (e *Engine) purgeLimit(account, stream string) (server.StreamStore, uint64) {
	limit := e.purgeable()
	srv := e.running()
	if limit > largestPurge || srv == nil {
		return nil, limit
	}
	return filestore.Find(srv, account, stream), limit
}

// purgeable returns how many messages one purge may remove now.
func (e *Engine) purgeable() uint64 {
	if e.conf.Clustered() {
		return math.MaxUint64
	}
	return e.disk.Purgeable()
}

// stopsOnFullDisk reports whether a stream counts as failed while the disk counts as full. The others
// keep using the reserve, so that access can still be revoked.
func (e *Engine) stopsOnFullDisk(stream string) bool {
	return e.conf.Clustered() || slices.Contains(busyStreams, stream)
}

// fullDiskFault does not ask for a restart, which cannot help before there is space.
func fullDiskFault(err error) watchdog.Fault {
	return watchdog.Fault{Cause: err.Error(), Detail: "less than the reserve is free on the disk of the streams"}
}

// WatchDisk stops the writes whenever the disk counts as full, until Stop. The watchdog's own checks are
// too rare for that: a fast publisher would take the reserve. In a cluster only Restart lets the writes
// resume, so call WatchDisk once the watchdog runs.
func (e *Engine) WatchDisk() {
	if !e.Stores() {
		return
	}
	e.tasks.Go(func() {
		for e.disk.AwaitFull(e.tasks.Done()) {
			if srv := e.running(); e.conf.Clustered() && srv != nil && srv.JetStreamEnabled() {
				e.shutDownJetStream(srv)
			}
			pause.Wake(e.errorLogged)
			if !pause.For(e.tasks.Done(), fullDiskInterval) {
				return
			}
		}
	})
}

// shutDownJetStream does what nats-server does after it has failed to write a Raft log.
func (e *Engine) shutDownJetStream(srv *server.Server) {
	if srv.JetStreamIsLeader() { // a meta leader would keep its streams running for two more seconds
		ctx, cancel := context.WithTimeout(e.tasks.Context(), stepDownTimeout)
		defer cancel()
		_ = e.withConn(natsconf.ComponentMembers, func(nc *nats.Conn) error { return stepDownMetaLeader(ctx, nc) })
	}
	_ = srv.ShutdownJetStream() // it never fails
	e.logger.Error("the disk of the streams is full; this node stores nothing until there is space", "folder", e.StoreDir())
}

// skipSnapshotsOnFullDisk runs before JetStream shuts down, whether this package or nats-server has asked for
// that. Each Raft group would take a last snapshot and compact its log, which deadlocks like a purge. The groups
// of a disabled account stop without one, and replay their logs at the next start.
func (e *Engine) skipSnapshotsOnFullDisk(srv *server.Server) {
	if !e.conf.Clustered() || e.disk.Check() == nil {
		return
	}
	for name, files := range e.files {
		_ = srv.JetStreamStepdownStream(files.account, name) // fails if this node has no such stream
	}
	for _, name := range []string{natsconf.AccountStatus, natsconf.AccountState} {
		if account, err := srv.LookupAccount(name); err == nil {
			_ = account.DisableJetStream() // fails if it is disabled already
		}
	}
}
