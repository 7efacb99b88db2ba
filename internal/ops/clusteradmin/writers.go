package clusteradmin

import (
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

const kindWritten = "written-" // and the bucket's name

// written is what a node says that has written to a bucket.
type writeNotice struct {
	Key      string `json:"key"`
	Revision uint64 `json:"revision"`
}

// Writers are the other nodes, for a bucket that all write to; nil for a node alone.
func PeerWriters(p *peers.Peers, name string) kvcache.PeerNotifier {
	if p.Alone() {
		return nil
	}
	return func(received kvcache.WriteFunc) kvcache.WriteFunc {
		peers.Subscribe(p, kindWritten+name, func(_ string, w writeNotice) { received(w.Key, w.Revision) })
		return func(key string, revision uint64) { p.Tell(kindWritten+name, writeNotice{key, revision}) }
	}
}
