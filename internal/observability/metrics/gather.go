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
func (s *cachingGatherer) Gather() ([]*dto.MetricFamily, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lastGather.IsZero() || time.Since(s.lastGather) >= s.interval {
		s.families, s.err = s.source.Gather()
		s.lastGather = time.Now()
	}
	return s.families, s.err
}
