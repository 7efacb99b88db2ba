package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// LatencyBounds returns the upper bounds of the delivery latency buckets, in seconds.
func LatencyBounds() []float64 {
	return []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5}
}

// DeliveryTook records the time from storing a status to handing it to client connections. A
// negative duration, caused by clock skew, counts as zero.
func (m *Metrics) DeliveryTook(d time.Duration) {
	if m != nil {
		m.latency.Observe(max(d, 0).Seconds())
	}
}

// Totals are the counters of the admin API's overview, since the process started.
type Totals struct {
	Deliveries uint64            `json:"deliveries"`
	Refusals   map[string]uint64 `json:"refusals"` // by reason, without dry runs and zeros
	// Latency counts observations per bucket of LatencyBounds, not cumulatively. The extra
	// last element counts those above all bounds.
	Latency        []uint64 `json:"latency"`
	LatencySeconds float64  `json:"latency_seconds"` // sum of all observations
}

// Totals reads the counters without a scrape.
func (m *Metrics) Totals() Totals {
	t := Totals{Deliveries: count(m.otherDeliveries), Refusals: map[string]uint64{}}
	for _, c := range m.deliveries {
		t.Deliveries += count(c)
	}
	for reason, c := range m.refusals {
		if n := count(c.enforced); n > 0 {
			t.Refusals[string(reason)] = n
		}
	}
	h := sample(m.latency).GetHistogram()
	below := uint64(0)
	for _, b := range h.GetBucket() {
		t.Latency = append(t.Latency, b.GetCumulativeCount()-below)
		below = b.GetCumulativeCount()
	}
	t.Latency = append(t.Latency, h.GetSampleCount()-below)
	t.LatencySeconds = h.GetSampleSum()
	return t
}

// OpenConnections reads the number of client connections, without visiting each.
func (m *Metrics) OpenConnections() int { return int(sample(m.connections).GetGauge().GetValue()) }

func count(c prometheus.Counter) uint64 { return uint64(sample(c).GetCounter().GetValue()) }

func sample(m prometheus.Metric) *dto.Metric {
	var out dto.Metric
	_ = m.Write(&out) // counters and histograms never fail
	return &out
}
