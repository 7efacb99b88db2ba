package engine

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// streamFiles tracks this node's files of one stream.
type streamFiles struct {
	account     string
	log, blocks durable.Files
	tail        durable.Tail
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
	return files.tail.Sync(e.storeDir().streamDir(files.account, name))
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
