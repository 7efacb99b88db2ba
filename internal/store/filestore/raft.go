package filestore

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// RaftNodes returns this node's member of each Raft group.
func RaftNodes(srv *server.Server) []server.RaftNode {
	mu := fieldAs[sync.RWMutex](reflect.ValueOf(srv), "rnMu")
	nodes := fieldAs[map[string]server.RaftNode](reflect.ValueOf(srv), "raftNodes")
	if mu == nil || nodes == nil {
		return nil
	}
	mu.RLock()
	defer mu.RUnlock()
	return slices.Collect(maps.Values(*nodes))
}
