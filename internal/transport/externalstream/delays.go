package externalstream

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// While the stream lags by more than surveyInterval, it is asked that often which of the
	// conversations with overdue runs have unread messages.
	surveyInterval = 500 * time.Millisecond
	// surveyWorkers is how many are asked for at a time.
	surveyWorkers = 4
	// surveyLifetime is how long a conversation is remembered after the last call of LagOf.
	surveyLifetime = 5 * time.Second
)

// LagOf returns for how long a conversation's messages may have waited in the stream. Its runs must not
// time out because of that. It does not block, and so returns the whole stream's lag at first.
func (r *Reader) LagOf(c status.ConversationID) time.Duration {
	lag := r.progress.lag()
	if since, isWaiting := r.progress.waitingSince(c); isWaiting {
		return max(lag, age(since))
	}
	if lag <= surveyInterval {
		return lag
	}
	return min(lag, time.Since(r.survey.completeAt(c)))
}

// survey finds the conversations that have nothing in the unread part of the stream. It is safe for
// concurrent use.
type survey struct {
	mu      sync.Mutex // guards entries and their fields
	entries map[status.ConversationID]*surveyEntry
}

type surveyEntry struct {
	wantedAt   time.Time
	completeAt time.Time // everything that was published before is applied
	lastSeq    uint64    // of its last message, if that was unread at askedAt
	askedAt    time.Time
}

func (s *survey) completeAt(c status.ConversationID) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries[c] == nil {
		s.entries[c] = &surveyEntry{}
	}
	s.entries[c].wantedAt = time.Now()
	return s.entries[c].completeAt
}

// due returns the conversations to ask for. One with a message after passed is not among them.
func (s *survey) due(passed uint64) (ids []status.ConversationID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.entries, func(_ status.ConversationID, e *surveyEntry) bool { return time.Since(e.wantedAt) > surveyLifetime })
	for c, e := range s.entries {
		if e.lastSeq <= passed {
			e.completeAt = e.askedAt
			ids = append(ids, c)
		}
	}
	return ids
}

func (s *survey) record(c status.ConversationID, askedAt time.Time, lastSeq, passed uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[c]
	e.askedAt = askedAt
	e.lastSeq = lastSeq
	if lastSeq <= passed {
		e.completeAt = askedAt
	}
}

// runSurvey returns when ctx ends.
func (r *Reader) runSurvey(ctx context.Context, from remote) {
	for pause.For(ctx.Done(), surveyInterval) {
		var all errgroup.Group
		all.SetLimit(surveyWorkers)
		for _, c := range r.survey.due(r.progress.passed()) {
			all.Go(func() error {
				askedAt := time.Now()
				if seq, err := r.lastSequenceOf(ctx, from, c); err == nil {
					r.survey.record(c, askedAt, seq, r.progress.passed())
				}
				return nil // the next survey asks again
			})
		}
		_ = all.Wait()
	}
}
