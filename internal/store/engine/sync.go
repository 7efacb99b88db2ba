package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/watchdog"
)

// streamFiles tracks this node's files of one stream.
type streamFiles struct {
	account     string
	log, blocks durable.Files
	tail        durable.Tail
	// syncFailure is the error of a sync that a reply has waited for. Only a restart clears it.
	syncFailure atomic.Pointer[error]
}

// newStreamFiles returns the files of every stream, by its name.
func newStreamFiles() map[string]*streamFiles {
	all := map[string]*streamFiles{StreamStatus: {account: natsconf.AccountStatus}}
	for _, name := range stateStreams() {
		all[name] = &streamFiles{account: natsconf.AccountState}
	}
	return all
}

// SyncReplica implements durable.Node. It relies on nats-server writing a message to its file
// before the acknowledgement: to the stream's block, or with replicas to the Raft log.
func (e *Engine) SyncReplica(name string) (r durable.Replica, err error) {
	srv := e.running()
	files := e.files[name]
	if srv == nil {
		return r, ErrNotRunning
	} else if files == nil {
		return r, fmt.Errorf("unknown stream %q", name)
	}
	if e.Clustered() {
		own, ok := detailOf(srv, stream{account: files.account, name: name})
		if !ok {
			return r, nil
		}
		r = durable.Replica{Leader: srv.JetStreamIsStreamLeader(files.account, name), Quorum: 1}
		if own.Config == nil || own.Config.Replicas > 1 {
			group, ok := (*srv.Raftz(&server.RaftzOptions{AccountFilter: files.account, GroupFilter: own.RaftGroup}))[files.account][own.RaftGroup]
			if !ok {
				return durable.Replica{}, nil
			}
			r = durable.Replica{
				Leader: r.Leader && group.State == server.Leader.String(), Quorum: group.QuorumNeeded,
				Term: group.Term, Committed: group.Committed, LastTerm: group.PTerm, LastIndex: group.PIndex,
				Group: own.RaftGroup, Stored: own.State.LastSeq,
			}
			// Sync the log first: an entry is removed from it only after it was written to a
			// block.
			if err := files.log.Sync(filepath.Join(e.storeDir().raftDir(), own.RaftGroup)); err != nil {
				return durable.Replica{}, err
			}
		}
	}
	return r, files.blocks.Sync(e.storeDir().streamDir(files.account, name))
}

// SyncsBeforeReply implements durable.Node.
func (e *Engine) SyncsBeforeReply() bool { return !e.opts.RepliesBeforeSync }

// SyncAppended implements durable.Node. Like SyncReplica, it relies on the write to the block.
func (e *Engine) SyncAppended(name string) error {
	files := e.files[name]
	if files == nil {
		return fmt.Errorf("unknown stream %q", name)
	}
	err := files.tail.Sync(e.storeDir().streamDir(files.account, name))
	// A missing stream has a fault of its own, unless a restore is replacing it.
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrClosed) {
		files.syncFailure.Store(new(err))
		pause.Wake(e.errorLogged)
	}
	return err
}

// withSyncFailure makes a stream count as failed whose writes cannot be acknowledged.
func (e *Engine) withSyncFailure(fault watchdog.Fault, name string) watchdog.Fault {
	files := e.files[name]
	if fault.Cause != "" || files == nil {
		return fault
	}
	if err := files.syncFailure.Load(); err != nil {
		detail := (*err).Error()
		return watchdog.Fault{Cause: watchdog.Cause(detail), Detail: detail, Stays: true}
	}
	return fault
}

func (e *Engine) clearSyncFailures() {
	for _, files := range e.files {
		files.syncFailure.Store(nil)
	}
}

func (e *Engine) closeStreamFiles() {
	for _, files := range e.files {
		files.tail.Close()
	}
}

// syncStore syncs all streams. nats-server never syncs their configuration, their blocks at
// shutdown, or the blocks left by a killed process.
func (e *Engine) syncStore() error {
	files := durable.Files{Since: time.Now().Add(-durable.WritebackAge)}
	return files.Sync(filepath.Join(e.storeDir().Dir, server.JetStreamStoreDir))
}
