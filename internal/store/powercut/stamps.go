package powercut

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/store/datadir"
)

// Raft assumes that a node never forgets a write that it has confirmed. A node that starts from an old copy
// of its disk has, and could elect a leader that lacks acknowledged writes.
//
// Each node therefore stamps its disk with a rising number, at its start and while statuses are stored. It
// announces a stamp only once that is synced. A disk with a lower stamp than the announced one is an old copy.
//
// The nodes keep the stamps only in memory. When the whole cluster starts, its disks may be copies from
// different moments, and none of them is to be refused.

const (
	stampKind = "stamp"
	stampFile = "stamp.json"
)

// stamp is the content of stampFile, and of an announcement.
type stamp struct {
	Node string `json:"node"`
	// Nanos is the time of the stamp, unless the clock has gone back.
	Nanos int64 `json:"nanos"`
}

// stamps holds the latest announced stamp of each node. It is safe for concurrent use.
type stamps struct {
	mu     sync.Mutex
	byNode map[string]int64
}

func (s *stamps) raise(more map[string]int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byNode == nil {
		s.byNode = map[string]int64{}
	}
	for node, nanos := range more {
		s.byNode[node] = max(s.byNode[node], nanos)
	}
}

func (s *stamps) all() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.byNode)
}

// readStamp returns 0 unless the disk has a stamp of this node.
func (g *Guard) readStamp() int64 {
	var s stamp
	text, _ := os.ReadFile(g.path(stampFile))
	if json.Unmarshal(text, &s) != nil || s.Node != g.opts.Node {
		return 0
	}
	return s.Nanos
}

// refuseOldCopy fails if the other nodes know a later stamp than the disk has. An empty disk has none.
func (g *Guard) refuseOldCopy() error {
	own := g.readStamp()
	announced := g.stamps.all()[g.opts.Node]
	if own == 0 || own >= announced {
		return nil
	}
	format := func(nanos int64) string { return time.Unix(0, nanos).UTC().Format(time.RFC3339) }
	return fmt.Errorf("the data of node %s is an old copy: it is from %s, and the cluster knows that the node stored data until %s. "+
		"Delete the directory %s and start the node again: it then gets the data from the other nodes. "+
		"To take the whole cluster back to a copy, stop every node first",
		g.opts.Node, format(own), format(announced), g.opts.StoreDir)
}

// stampDisk writes a new stamp and announces it. If the disk is full, the old stamp stays valid.
func (g *Guard) stampDisk(ctx context.Context, p *peers.Peers) {
	next := stamp{g.opts.Node, max(time.Now().UnixNano(), g.readStamp()+1, g.stamps.all()[g.opts.Node]+1)}
	text, _ := json.Marshal(next) // cannot fail
	if safefile.Install(g.path(stampFile), text, datadir.Rename) != nil {
		return
	}
	g.stamps.raise(map[string]int64{next.Node: next.Nanos})
	peers.Request[struct{}](ctx, p, stampKind, next)
}

// KeepStamping stamps the disk in each sampleInterval in which the stream has grown, until ctx ends.
func (g *Guard) KeepStamping(ctx context.Context, p *peers.Peers) {
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	for stamped := g.watermark.position(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if at := g.watermark.position(); at != stamped {
			stamped = at
			g.stampDisk(ctx, p)
		}
	}
}
