package clusteradmin

import (
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

const kindWritten = "written-" // followed by the bucket name

// writeNotice announces a write to a bucket.
type writeNotice struct {
	Key      string `json:"key"`
	Revision uint64 `json:"revision"`
}

// PeerWriters connects a bucket's cache to the other nodes that write to the bucket. It returns
// nil on a standalone server.
func PeerWriters(p *peers.Peers, name string) kvcache.PeerNotifier {
	if p.Alone() {
		return nil
	}
	return func(received kvcache.WriteFunc) kvcache.WriteFunc {
		peers.Subscribe(p, kindWritten+name, func(_ string, w writeNotice) { received(w.Key, w.Revision) })
		return func(key string, revision uint64) { p.Tell(kindWritten+name, writeNotice{key, revision}) }
	}
}
