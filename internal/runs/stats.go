package runs

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// Stats holds the run statistics of one node.
type Stats struct {
	// Open and Bytes are 0 on a node that does not own the runs.
	Open  int
	Bytes int64 // counted towards Options.StorageBytes
	Limit int64 // Options.StorageBytes
	// The remaining fields count from process start.
	Refused, Evicted uint64 // writes rejected and ended runs evicted for lack of storage
	Started          uint64
	Ended            map[status.RunState]uint64
}

type counts struct {
	refused, evicted atomic.Uint64

	mu      sync.Mutex // guards the fields below
	started uint64
	ended   map[status.RunState]uint64
}

func (c *counts) count(e state.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch e.Kind {
	case state.EventStarted:
		c.started++
	case state.EventEnded:
		c.ended[e.State]++
	}
}

// Stats returns the current statistics.
func (s *Service) Stats() Stats {
	s.counts.mu.Lock()
	stats := Stats{Started: s.counts.started, Ended: maps.Clone(s.counts.ended)}
	s.counts.mu.Unlock()
	stats.Limit = s.opts.StorageBytes
	stats.Refused = s.counts.refused.Load()
	stats.Evicted = s.counts.evicted.Load()
	if o := s.owner.Load(); o != nil {
		o.table.mu.Lock()
		defer o.table.mu.Unlock()
		stats.Open = len(o.table.open)
		stats.Bytes = o.table.catalog.Bytes()
	}
	return stats
}
