package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"
)

// replicaUnassigned is the Fault of a stream that the cluster has not placed on this node.
const replicaUnassigned = "is missing: the cluster has not assigned it one. If this node replaces one of another name, " +
	"run `statuswire node remove` for that name; a removed name is not accepted for five minutes"

// localReplica returns the last sequence of the server's replica of a clustered stream, or why
// it has no usable replica. Unlike streamHealth, its result does not depend on the load.
func localReplica(srv *server.Server, s stream) (last uint64, fault string) {
	if !srv.JetStreamIsStreamAssigned(s.account, s.name) {
		return 0, replicaUnassigned
	}
	own, ok := detailOf(srv, s)
	config := srv.JetStreamConfig()
	if !ok || config == nil {
		return 0, "is missing: it has not been created yet"
	}
	if _, err := os.Stat(filepath.Join(config.StoreDir, s.account, "streams", s.name)); errors.Is(err, fs.ErrNotExist) {
		return 0, "is missing: its files were removed, so restart this node"
	}
	if own.Config != nil && own.Config.Replicas > 1 {
		group := (*srv.Raftz(&server.RaftzOptions{AccountFilter: s.account, GroupFilter: own.RaftGroup}))[s.account][own.RaftGroup]
		if group.Leader == "" || group.CatchingUp {
			return own.State.LastSeq, "is behind: it is catching up with the leader"
		}
	}
	return own.State.LastSeq, ""
}

// detailOf returns the details of the server's local replica, if it has one.
func detailOf(srv *server.Server, s stream) (own server.StreamDetail, ok bool) {
	account, err := srv.JszAccount(&server.JSzOptions{Account: s.account, Streams: true, Config: true, RaftGroups: true})
	if err != nil {
		return own, false
	}
	for _, own := range account.Streams {
		if own.Name == s.name {
			return own, true
		}
	}
	return own, false
}
