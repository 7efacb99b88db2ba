package clusteradmin

import (
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

const kindWritten = "written-" // and the bucket's name

// written is what a node says that has written to a bucket.
type written struct {
	Key      string `json:"key"`
	Revision uint64 `json:"revision"`
}

// Writers are the other nodes, for a bucket that all write to; nil for a node alone.
func Writers(p *peers.Peers, name string) kvcache.Others {
	if p.Alone() {
		return nil
	}
	return func(heard kvcache.Written) kvcache.Written {
		peers.Hear(p, kindWritten+name, func(_ string, w written) { heard(w.Key, w.Revision) })
		return func(key string, revision uint64) { p.Tell(kindWritten+name, written{key, revision}) }
	}
}
