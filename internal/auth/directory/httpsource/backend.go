package httpsource

import (
	"errors"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// errDown is what questions get while the back end is down: nobody waits for it.
var errDown = errors.New("the backend is not responding; retrying every second")

// downAfter is how many questions and trials in a row have no answer when the back end
// counts as down; maxRetry bounds the time between two trials.
const (
	downThreshold    = 5
	maxProbeInterval = time.Second
)

// backEnd is what is known of the team's back end. A question without an answer puts it on
// trial, in which it is asked what it has answered before: a user who finds a question on
// which it fails would else have nobody let in. If that has no answer either it is away,
// and whatever it had to tell may be lost: everything is looked at again when it is back.
//
//	    a failure           no answer           no answer, again and again
//	up ───────────▶ trial ────────────▶ away ─────────────────────────────▶ down: trials only
//	▲                 │ an answer         │ an answer                         │ an answer
//	└─────────────────┴───────────────────┴──────── look at everything ───────┘
type backendHealth struct {
	mu            sync.Mutex // guards what follows
	failures      int        // in a row
	probing       bool
	unreachable   bool // no answer in this trial so far
	missedChanges bool // changes may have been, since everything was looked at
	rechecks      recheckBackoff
	stats         Stats
	lastSuccess   directory.Query // was answered last
	fallback      directory.Query // is for when that has no answer any more: was refused last
	lastFailure   directory.Query // has failed since the trial asked last; or none
}

// begin has it be down unless the first trial has an answer. What it had to tell before is
// lost in any case.
func (b *backendHealth) markStarting() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures, b.missedChanges = downThreshold, true
}

// isDown is true when the question need not be asked.
func (b *backendHealth) isDown(q directory.Query) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stats.Down {
		b.fallback = q
	}
	return b.stats.Down
}

func (b *backendHealth) recordSuccess(q directory.Query) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures, b.lastSuccess = 0, q
	b.stats.Answered++
}

func (b *backendHealth) recordFailure() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures++
	b.stats.Failed++
}

// silent notes a trial without an answer, and is true when the back end is down from now on.
func (b *backendHealth) recordProbeFailure() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unreachable, b.missedChanges = true, true
	b.failures++
	if b.stats.Down || b.failures < downThreshold {
		return false
	}
	b.stats.Down = true
	return true
}

// acquit ends the trial with an answer, and tells whether the back end was down, and which
// question has failed since it was asked for that answer, if any.
func (b *backendHealth) recordProbeSuccess() (wasDown bool, lastFailure directory.Query) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasDown, lastFailure = b.stats.Down, b.lastFailure
	b.stats.Down, b.probing, b.unreachable, b.failures = false, false, false, 0
	return wasDown, lastFailure
}

// Stats is what the back end did since New.
type Stats struct {
	Answered, Failed uint64 // questions, trials and lists not counted
	Down             bool   // now: it is not asked but for trials
}

// Stats returns the counts of now.
func (s *Source) Stats() Stats {
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	return s.health.stats
}

// watch has the back end on trial now and then, until Stop: it may be away while nobody asks.
func (s *Source) healthCheckLoop() {
	for more := true; more; more = pause.For(s.tasks.Done(), s.opts.Alive) {
		s.startProbing(directory.Query{Conversation: probeConversation})
	}
}

// doubt puts the back end on trial, unless it is. The question is for when what was
// answered before has no answer any more.
func (s *Source) startProbing(q directory.Query) {
	b := &s.health
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fallback, b.lastFailure = q, q
	if !b.probing {
		b.probing = s.tasks.Go(s.probeUntilHealthy) // ends with an answer, or with Stop
	}
}

// try asks until there is an answer.
func (s *Source) probeUntilHealthy() {
	backoff := pause.Backoff{First: s.opts.Retry, Max: maxProbeInterval}
	for {
		err := s.probe()
		if err == nil {
			break
		}
		if s.health.recordProbeFailure() {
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
	s.scheduleRecheck()
	if lastFailure.Conversation != "" {
		s.startProbing(lastFailure)
	}
}

// triedOnce asks what was answered last, and else what somebody wants to know: either may
// be the one question on which the back end fails.
func (s *Source) probe() (err error) {
	b := &s.health
	b.mu.Lock()
	b.lastFailure = directory.Query{}
	queries := []directory.Query{b.lastSuccess, b.fallback}
	b.mu.Unlock()
	for _, q := range queries {
		if q.Conversation == "" {
			continue // there was none yet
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
