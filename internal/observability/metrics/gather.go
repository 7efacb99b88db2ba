package metrics

import (
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/prometheus/client_golang/prometheus"
)

// shared gathers at most once in an interval, however many ask: a scrape asks every
// part, and the NATS server about its streams. Who asks in between gets the figures
// of the last time, which are not changed any more.
type cachingGatherer struct {
	source   prometheus.Gatherer
	interval time.Duration

	mu         sync.Mutex // guards what follows; held while gathering, so that others wait for it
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
