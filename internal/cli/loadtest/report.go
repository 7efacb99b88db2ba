package loadtest

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Report is the result of a run.
type Report struct {
	Scenario      Scenario `json:"scenario"`
	Sockets       int      `json:"sockets"`
	Conversations int      `json:"conversations"`
	Seconds       float64  `json:"seconds"`

	Published int64 `json:"published"` // counts only acknowledged statuses
	Failed    int64 `json:"failed"`    // rejected, or not acknowledged in time
	Delivered int64 `json:"delivered"`
	// Lost counts acknowledged statuses that a socket did not receive in order.
	Lost         int64 `json:"lost"`
	Duplicates   int64 `json:"duplicates"`
	Disconnected int64 `json:"disconnected"` // sockets that the server or the network closed

	PublishedPerSecond float64 `json:"published_per_second"`
	DeliveredPerSecond float64 `json:"delivered_per_second"`
	// Latency is the time from when a status was due until it arrived. For Reconnect, it is the
	// time from the start of the reconnect until a socket has caught up.
	Latency Latency `json:"latency_ms"`

	// FirstError is the error of the first failed publish or closed socket.
	FirstError string `json:"first_error,omitempty"`
}

// Latency has percentiles in milliseconds.
type Latency struct {
	P50  float64 `json:"p50"`
	P90  float64 `json:"p90"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p999"`
	Max  float64 `json:"max"`
}

// Clean reports whether every status was stored and delivered.
func (r Report) Clean() bool { return r.Failed == 0 && r.Lost == 0 && r.Disconnected == 0 }

// Print writes the report as human-readable text.
func (r Report) Print(w io.Writer) error {
	latency := "latency"
	rate := fmt.Sprintf(" (%.0f/s)", r.PublishedPerSecond)
	if r.Scenario == Reconnect {
		latency = "caught up"
		rate = ""
	}
	l := r.Latency
	_, err := fmt.Fprintf(w, `scenario   %s: sockets %d, conversations %d, %.1f s
published  %d%s, failed %d
delivered  %d (%.0f/s), lost %d, duplicates %d, sockets closed %d
%-10s p50 %.2f ms, p90 %.2f ms, p99 %.2f ms, p99.9 %.2f ms, max %.2f ms
`, r.Scenario, r.Sockets, r.Conversations, r.Seconds, r.Published, rate, r.Failed,
		r.Delivered, r.DeliveredPerSecond, r.Lost, r.Duplicates, r.Disconnected, latency, l.P50, l.P90, l.P99, l.P999, l.Max)
	return err
}

// latencies is a histogram with three significant digits. It is safe for concurrent use.
type latencies struct {
	mu     sync.Mutex
	micros *hdrhistogram.Histogram
}

const maxLatency = time.Hour

func newLatencies() *latencies {
	return &latencies{micros: hdrhistogram.New(1, maxLatency.Microseconds(), 3)}
}

func (l *latencies) record(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.micros.RecordValue(min(max(d, time.Microsecond), maxLatency).Microseconds()) // cannot fail: the value is clamped to the range
}

func (l *latencies) percentiles() Latency {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := func(percentile float64) float64 { return float64(l.micros.ValueAtPercentile(percentile)) / 1000 }
	return Latency{P50: at(50), P90: at(90), P99: at(99), P999: at(99.9), Max: at(100)}
}
