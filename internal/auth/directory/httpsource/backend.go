package httpsource

import (
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// errDown is returned immediately by lookups while the backend is down.
var errDown = errors.New("the backend is not responding; retrying every second")

// The backend is considered down after downThreshold consecutive failed lookups and probes.
// maxProbeInterval caps the delay between probes.
const (
	downThreshold    = 5
	maxProbeInterval = time.Second
)

// backendHealth tracks the state of the backend. A failed lookup starts a probe, which repeats
// a query that succeeded before. Otherwise a user who found a query that breaks the backend
// could lock everyone out.
//
//	   lookup fails       repeated failures
//	up ──────────▶ probing ──────────────▶ down: probes only
//	▲                 │ success             │ success
//	└─────────────────┴─────────────────────┘
type backendHealth struct {
	mu          sync.Mutex // guards the fields below
	failures    int        // consecutive
	probing     bool
	isNotFound  bool // the last probe got status 404
	stats       Stats
	lastSuccess directory.Query // last query that succeeded
	fallback    directory.Query // last failed or rejected query; probed if lastSuccess fails
	lastFailure directory.Query // query that failed since the last probe began, if any
}

// markStarting makes the backend count as down if the first probe fails.
func (b *backendHealth) markStarting() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures = downThreshold
}

// isDown reports whether lookups should fail at once. If the backend is down, it keeps q as the fallback
// probe query. Status 404 stops no lookups, because it may only mean that every probed id is unknown.
func (b *backendHealth) isDown(q directory.Query) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stats.Down {
		b.fallback = q
	}
	return b.stats.Down && !b.isNotFound
}

func (b *backendHealth) recordSuccess(q directory.Query) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures = 0
	b.lastSuccess = q
	b.stats.Answered++
}

func (b *backendHealth) recordFailure() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures++
	b.stats.Failed++
}

// recordProbeFailure counts a failed probe and reports whether the backend has just become
// down.
func (b *backendHealth) recordProbeFailure(err error) bool {
	reply, _ := errors.AsType[*statusError](err)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isNotFound = reply != nil && reply.code == http.StatusNotFound
	b.failures++
	if b.stats.Down || b.failures < downThreshold {
		return false
	}
	b.stats.Down = true
	return true
}

// recordProbeSuccess ends probing. It returns whether the backend was down, and any query that
// failed while the probe was in flight.
func (b *backendHealth) recordProbeSuccess() (wasDown bool, lastFailure directory.Query) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasDown = b.stats.Down
	lastFailure = b.lastFailure
	b.stats.Down = false
	b.probing = false
	b.failures = 0
	return wasDown, lastFailure
}

// Stats describes the backend's responses since New.
type Stats struct {
	Answered, Failed uint64 // lookups, excluding probes and listings
	Down             bool   // currently down; only probes are sent
}

// Stats returns the current counts.
func (s *Source) Stats() Stats {
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	return s.health.stats
}

// healthCheckLoop probes the backend periodically until Stop, to detect outages while there are
// no lookups.
func (s *Source) healthCheckLoop() {
	for more := true; more; more = pause.For(s.tasks.Done(), s.opts.Alive) {
		s.startProbing(directory.Query{Conversation: probeConversation})
	}
}

// startProbing starts probing the backend unless that is already in progress. q is the fallback
// if the last successful query now fails.
func (s *Source) startProbing(q directory.Query) {
	b := &s.health
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fallback = q
	b.lastFailure = q
	if !b.probing {
		b.probing = s.tasks.Go(s.probeUntilHealthy) // exits on success, or on Stop
	}
}

// probeUntilHealthy probes with backoff until the backend responds.
func (s *Source) probeUntilHealthy() {
	backoff := pause.Backoff{First: s.opts.Retry, Max: maxProbeInterval}
	for {
		err := s.probe()
		if err == nil {
			break
		}
		if s.health.recordProbeFailure(err) {
			s.opts.Logger.Warn("directory backend is not responding; no new access is granted until it recovers", "host", httpclient.Host(s.opts.URL), "error", err)
		}
		if !backoff.Wait(s.tasks.Done()) {
			return
		}
	}
	wasDown, lastFailure := s.health.recordProbeSuccess()
	if wasDown {
		s.opts.Logger.Info("directory backend recovered", "host", httpclient.Host(s.opts.URL))
	}
	if lastFailure.Conversation != "" {
		s.startProbing(lastFailure)
	}
}

// probe repeats the last successful query and, if that fails, tries the fallback. Either one
// might be a query on which an otherwise healthy backend fails.
func (s *Source) probe() (err error) {
	b := &s.health
	b.mu.Lock()
	b.lastFailure = directory.Query{}
	queries := []directory.Query{b.lastSuccess, b.fallback}
	b.mu.Unlock()
	for _, q := range queries {
		if q.Conversation == "" {
			continue // not set yet
		}
		if _, err = s.query(s.tasks.Context(), q); err == nil {
			b.mu.Lock()
			b.lastSuccess = q
			b.mu.Unlock()
			return nil
		}
	}
	return err
}
