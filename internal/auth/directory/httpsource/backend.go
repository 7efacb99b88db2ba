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
	downAfter = 5
	maxRetry  = time.Second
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
type backEnd struct {
	mu       sync.Mutex // guards what follows
	failures int        // in a row
	onTrial  bool
	away     bool // no answer in this trial so far
	missed   bool // changes may have been, since everything was looked at
	looks    looks
	stats    Stats
	good     directory.Question // was answered last
	wanted   directory.Question // is for when that has no answer any more: was refused last
	suspect  directory.Question // has failed since the trial asked last; or none
}

// begin has it be down unless the first trial has an answer. What it had to tell before is
// lost in any case.
func (b *backEnd) begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures, b.missed = downAfter, true
}

// isDown is true when the question need not be asked.
func (b *backEnd) isDown(q directory.Question) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stats.Down {
		b.wanted = q
	}
	return b.stats.Down
}

func (b *backEnd) answered(q directory.Question) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures, b.good = 0, q
	b.stats.Answered++
}

func (b *backEnd) failed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures++
	b.stats.Failed++
}

// silent notes a trial without an answer, and is true when the back end is down from now on.
func (b *backEnd) silent() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.away, b.missed = true, true
	b.failures++
	if b.stats.Down || b.failures < downAfter {
		return false
	}
	b.stats.Down = true
	return true
}

// acquit ends the trial with an answer, and tells whether the back end was down, and which
// question has failed since it was asked for that answer, if any.
func (b *backEnd) acquit() (wasDown bool, suspect directory.Question) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasDown, suspect = b.stats.Down, b.suspect
	b.stats.Down, b.onTrial, b.away, b.failures = false, false, false, 0
	return wasDown, suspect
}

// Stats is what the back end did since New.
type Stats struct {
	Answered, Failed uint64 // questions, trials and lists not counted
	Down             bool   // now: it is not asked but for trials
}

// Stats returns the counts of now.
func (s *Source) Stats() Stats {
	s.back.mu.Lock()
	defer s.back.mu.Unlock()
	return s.back.stats
}

// watch has the back end on trial now and then, until Stop: it may be away while nobody asks.
func (s *Source) watch() {
	for more := true; more; more = pause.For(s.tasks.Done(), s.opts.Alive) {
		s.doubt(directory.Question{Conversation: checked})
	}
}

// doubt puts the back end on trial, unless it is. The question is for when what was
// answered before has no answer any more.
func (s *Source) doubt(q directory.Question) {
	b := &s.back
	b.mu.Lock()
	defer b.mu.Unlock()
	b.wanted, b.suspect = q, q
	if !b.onTrial {
		b.onTrial = s.tasks.Go(s.try) // ends with an answer, or with Stop
	}
}

// try asks until there is an answer.
func (s *Source) try() {
	backoff := pause.Backoff{First: s.opts.Retry, Max: maxRetry}
	for {
		err := s.triedOnce()
		if err == nil {
			break
		}
		if s.back.silent() {
			s.opts.Logger.Warn("directory backend is not responding; no new access is granted until it recovers", "host", httpclient.Host(s.opts.URL), "error", err)
		}
		if !backoff.Wait(s.tasks.Done()) {
			return
		}
	}
	wasDown, suspect := s.back.acquit()
	if wasDown {
		s.opts.Logger.Info("directory backend recovered", "host", httpclient.Host(s.opts.URL))
	}
	s.lookAgain()
	if suspect.Conversation != "" {
		s.doubt(suspect)
	}
}

// triedOnce asks what was answered last, and else what somebody wants to know: either may
// be the one question on which the back end fails.
func (s *Source) triedOnce() (err error) {
	b := &s.back
	b.mu.Lock()
	b.suspect = directory.Question{}
	questions := []directory.Question{b.good, b.wanted}
	b.mu.Unlock()
	for _, q := range questions {
		if q.Conversation == "" {
			continue // there was none yet
		}
		if _, err = s.ask(s.tasks.Context(), q); err == nil {
			b.mu.Lock()
			b.good = q
			b.mu.Unlock()
			return nil
		}
	}
	return err
}
