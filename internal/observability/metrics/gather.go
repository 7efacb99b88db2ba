package metrics

import (
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/prometheus/client_golang/prometheus"
)

// cachingGatherer gathers at most once per interval, because a scrape queries every component
// and the NATS server's streams. Callers within the interval share the last result, which is
// never modified.
type cachingGatherer struct {
	source   prometheus.Gatherer
	interval time.Duration

	mu         sync.Mutex // guards the fields below; held while gathering, so other callers wait
	lastGather time.Time
	families   []*dto.MetricFamily
	err        error
}

// Gather implements prometheus.Gatherer.
func (g *cachingGatherer) Gather() ([]*dto.MetricFamily, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lastGather.IsZero() || time.Since(g.lastGather) >= g.interval {
		g.families, g.err = g.source.Gather()
		g.lastGather = time.Now()
	}
	return g.families, g.err
}
