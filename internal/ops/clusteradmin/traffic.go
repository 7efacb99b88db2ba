package clusteradmin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	kindTraffic    = "traffic"
	sampleInterval = 5 * time.Second
	trafficPeriod  = 15 * time.Minute
)

// Sample describes the interval that ends at Time. Rates are per second.
type Sample struct {
	Time        time.Time `json:"time"`
	Connections int       `json:"connections"`
	Published   float32   `json:"published"`
	Delivered   float32   `json:"delivered"`
	Refused     float32   `json:"refused"`
	Rejected    float32   `json:"rejected"`
	Latency     []uint64  `json:"latency,omitempty"` // as in metrics.Totals; nil without deliveries
}

// Traffic is the recent traffic of all nodes, oldest first.
type Traffic struct {
	LatencyBounds []float64 `json:"latency_bounds"`
	Samples       []Sample  `json:"samples"`
	Silent        []string  `json:"silent,omitempty"`
}

// sampleLog holds this node's samples.
type sampleLog struct {
	mu      sync.Mutex // guards samples
	samples []Sample
}

// add appends a sample, and drops those that are too old or, after a clock change, not older.
func (l *sampleLog) add(s Sample) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.samples = append(slices.DeleteFunc(l.samples, func(old Sample) bool {
		age := s.Time.Sub(old.Time)
		return age <= 0 || age >= trafficPeriod
	}), s)
}

func (l *sampleLog) all() []Sample {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.samples)
}

// SampleTraffic records this node's traffic until done is closed. All nodes sample at the same
// times of the clock, so that their samples can be added.
func (f *Fleet) SampleTraffic(done <-chan struct{}, read func() (c Counters, connections int)) {
	before, _ := read()
	for at := time.Now(); pause.For(done, time.Until(at.Round(sampleInterval).Add(sampleInterval))); {
		counters, connections := read()
		now := time.Now()
		s := sampleBetween(before, counters, now.Sub(at))
		s.Time = now.Round(sampleInterval).UTC()
		s.Connections = connections
		f.samples.add(s)
		before = counters
		at = now
	}
}

func sampleBetween(before, after Counters, elapsed time.Duration) Sample {
	// The count of statuses goes back when one cannot be forwarded.
	rate := func(from, to uint64) float32 { return float32(float64(to-min(from, to)) / elapsed.Seconds()) }
	s := Sample{
		Published: rate(before.Statuses, after.Statuses),
		Delivered: rate(before.Deliveries, after.Deliveries),
		Rejected:  rate(before.Rejected, after.Rejected),
	}
	for reason, n := range after.Refusals {
		s.Refused += rate(before.Refusals[reason], n)
	}
	if !slices.Equal(before.Latency, after.Latency) {
		for i, n := range after.Latency {
			s.Latency = append(s.Latency, n-before.Latency[i])
		}
	}
	return s
}

// CollectTraffic adds up the samples of all nodes.
func (f *Fleet) CollectTraffic(ctx context.Context) Traffic {
	nodes := [][]Sample{f.samples.all()}
	replies, silent := peers.Request[[]Sample](ctx, f.peers, kindTraffic, struct{}{})
	for _, r := range replies {
		nodes = append(nodes, r.Value)
	}
	return Traffic{metrics.LatencyBounds(), sumSamples(nodes), silent}
}

func sumSamples(nodes [][]Sample) []Sample {
	sums := map[int64]Sample{}
	for _, s := range slices.Concat(nodes...) {
		sum := sums[s.Time.Unix()]
		sum.Time = s.Time
		sum.Connections += s.Connections
		sum.Published += s.Published
		sum.Delivered += s.Delivered
		sum.Refused += s.Refused
		sum.Rejected += s.Rejected
		for i, n := range s.Latency {
			if i == len(sum.Latency) {
				sum.Latency = append(sum.Latency, 0)
			}
			sum.Latency[i] += n
		}
		sums[s.Time.Unix()] = sum
	}
	for _, samples := range nodes { // a sample that a node is about to take would look like a drop
		if n := len(samples); n > 0 {
			delete(sums, samples[n-1].Time.Add(sampleInterval).Unix())
		}
	}
	all := slices.AppendSeq([]Sample{}, maps.Values(sums))
	slices.SortFunc(all, func(a, b Sample) int { return a.Time.Compare(b.Time) })
	return all
}
