package httpsource

import (
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// errDown is returned immediately by lookups while the backend is down.
var errDown = errors.New("the backend is not responding; retrying every second")

// The backend is considered down after downThreshold consecutive failed lookups and probes.
// maxProbeInterval caps the delay between probes.
const (
	downThreshold    = 5
	maxProbeInterval = time.Second
)

// While the backend is down, each trialInterval lets one lookup pass for each of maxTrials conversations.
const (
	trialInterval = time.Second
	maxTrials     = 10
)

// backendHealth tracks the state of the backend. A failed lookup starts a probe, which does not repeat
// that lookup. Otherwise one conversation on which the backend fails could lock everyone out. The backend
// may fail on the probe's ids too, so some lookups pass as trials while it is down.
//
//	   lookup fails       repeated failures
//	up ──────────▶ probing ──────────────▶ down: probes and trials only
//	▲                 │ success             │ success
//	└─────────────────┴─────────────────────┘
type backendHealth struct {
	mu          sync.Mutex // guards the fields below
	failures    int        // consecutive
	probing     bool
	needsProbe  bool // a probe was requested since the last one began
	isNotFound  bool // the last probe got status 404
	stats       Stats
	lastSuccess directory.Query         // last lookup that succeeded
	trials      []status.ConversationID // since trialsBegan
	trialsBegan time.Time
}

// markStarting makes the backend count as down if the first probe fails.
func (b *backendHealth) markStarting() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures = downThreshold
}

// allows reports whether a lookup may be sent. Status 404 stops no lookups, because it may only mean that
// every probed id is unknown.
func (b *backendHealth) allows(c status.ConversationID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.stats.Down || b.isNotFound {
		return true
	}
	if time.Since(b.trialsBegan) >= trialInterval {
		b.trials = nil
		b.trialsBegan = time.Now()
	}
	if len(b.trials) == maxTrials || slices.Contains(b.trials, c) {
		return false
	}
	b.trials = append(b.trials, c)
	return true
}

func (b *backendHealth) recordSuccess(q directory.Query) (wasDown bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastSuccess = q
	b.stats.Answered++
	return b.markUpLocked()
}

func (b *backendHealth) markUpLocked() (wasDown bool) {
	wasDown = b.stats.Down
	b.stats.Down = false
	b.failures = 0
	return wasDown
}

func (b *backendHealth) recordFailure() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures++
	b.stats.Failed++
}

// recordProbeFailure counts a failed probe and reports whether the backend has just become
// down. answered is Stats.Answered from before the probe.
func (b *backendHealth) recordProbeFailure(err error, answered uint64) bool {
	reply, _ := errors.AsType[*statusError](err)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stats.Answered != answered { // the backend has answered a lookup meanwhile
		return false
	}
	b.isNotFound = reply != nil && reply.code == http.StatusNotFound
	b.failures++
	if b.stats.Down || b.failures < downThreshold {
		return false
	}
	b.stats.Down = true
	return true
}

// recordProbeSuccess ends probing. needsProbe is true if a lookup failed while the probe was in flight.
func (b *backendHealth) recordProbeSuccess() (wasDown, needsProbe bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.probing = false
	return b.markUpLocked(), b.needsProbe
}

// Stats describes the backend's responses since New.
type Stats struct {
	Answered, Failed uint64 // lookups, excluding probes and listings
	Down             bool   // currently down; only probes and trials are sent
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
		s.startProbing()
	}
}

// startProbing starts probing the backend unless that is already in progress.
func (s *Source) startProbing() {
	b := &s.health
	b.mu.Lock()
	defer b.mu.Unlock()
	b.needsProbe = true
	if !b.probing {
		b.probing = s.tasks.Go(s.probeUntilHealthy) // exits on success, or on Stop
	}
}

// probeUntilHealthy probes with backoff until the backend responds.
func (s *Source) probeUntilHealthy() {
	backoff := pause.Backoff{First: s.opts.Retry, Max: maxProbeInterval}
	for {
		answered := s.Stats().Answered
		err := s.probe()
		if err == nil {
			break
		}
		if s.health.recordProbeFailure(err, answered) {
			s.opts.Logger.Warn("directory backend is not responding; no new access is granted until it recovers", "host", httpclient.Host(s.opts.URL), "error", err)
		}
		if !backoff.Wait(s.tasks.Done()) {
			return
		}
	}
	wasDown, needsProbe := s.health.recordProbeSuccess()
	if wasDown {
		s.logRecovery()
	}
	if needsProbe {
		s.startProbing()
	}
}

func (s *Source) logRecovery() {
	s.opts.Logger.Info("directory backend recovered", "host", httpclient.Host(s.opts.URL))
}

// probe repeats the last successful lookup and, if that fails, asks for probeConversation. Either one
// might be a query on which an otherwise healthy backend fails.
func (s *Source) probe() error {
	b := &s.health
	b.mu.Lock()
	b.needsProbe = false
	q := b.lastSuccess
	b.mu.Unlock()
	if q.Conversation != "" {
		if _, err := s.query(s.tasks.Context(), q); err == nil {
			return nil
		}
	}
	_, err := s.query(s.tasks.Context(), directory.Query{Conversation: probeConversation})
	return err
}
