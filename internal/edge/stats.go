package edge

import (
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

// EndpointStats holds an endpoint's counters since Start. `nats micro stats` shows them as the
// endpoint's custom data. micro's own counters only cover the arrival of requests, because
// replies are sent asynchronously.
type EndpointStats struct {
	Answered uint64 `json:"answered"`
	Refused  uint64 `json:"refused"`
	// DurationTotal is the total time from arrival to reply over successful and rejected
	// requests, in nanoseconds.
	DurationTotal time.Duration `json:"duration_total"`
	DurationMax   time.Duration `json:"duration_max"`
	// LastRefusal is the err_code of the last rejected request, or 0 if there was none.
	LastRefusal int `json:"last_refusal,omitempty"`
}

type endpointStats struct {
	mu    sync.Mutex // guards stats
	stats EndpointStats
}

func (e *endpointStats) record(elapsed time.Duration, refusal *status.Error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if refusal == nil {
		e.stats.Answered++
	} else {
		e.stats.Refused++
		e.stats.LastRefusal = refusal.ErrCode
	}
	e.stats.DurationTotal += elapsed
	e.stats.DurationMax = max(e.stats.DurationMax, elapsed)
}

func (e *endpointStats) snapshot() EndpointStats {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.stats
}
