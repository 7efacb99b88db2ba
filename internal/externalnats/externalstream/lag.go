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
	// While the stream lags by more than lagPollInterval, it is asked that often which of the
	// conversations with overdue runs have unread messages.
	lagPollInterval = 500 * time.Millisecond
	// lagPollWorkers is how many are asked for at a time.
	lagPollWorkers = 4
	// lagPollLifetime is how long a conversation is remembered after the last call of LagOf.
	lagPollLifetime = 5 * time.Second
)

// LagOf returns for how long a conversation's messages may have waited in the stream. Its runs must not
// time out because of that. It does not block, and so returns the whole stream's lag at first.
func (r *Reader) LagOf(c status.ConversationID) time.Duration {
	lag := r.progress.lag()
	if since, isWaiting := r.progress.waitingSince(c); isWaiting {
		return max(lag, age(since))
	}
	if lag <= lagPollInterval {
		return lag
	}
	return min(lag, time.Since(r.lags.completeAt(c)))
}

// lagTracker finds the conversations that have nothing in the unread part of the stream. It is safe for
// concurrent use.
type lagTracker struct {
	mu      sync.Mutex // guards entries and their fields
	entries map[status.ConversationID]*lagEntry
}

type lagEntry struct {
	wantedAt   time.Time
	completeAt time.Time // everything that was published before is applied
	lastSeq    uint64    // of its last message, if that was unread at askedAt
	askedAt    time.Time
}

func (t *lagTracker) completeAt(c status.ConversationID) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries[c] == nil {
		t.entries[c] = &lagEntry{}
	}
	t.entries[c].wantedAt = time.Now()
	return t.entries[c].completeAt
}

// due returns the conversations to ask for. One with a message after passed is not among them.
func (t *lagTracker) due(passed uint64) (ids []status.ConversationID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.entries, func(_ status.ConversationID, e *lagEntry) bool { return time.Since(e.wantedAt) > lagPollLifetime })
	for c, e := range t.entries {
		if e.lastSeq <= passed {
			e.completeAt = e.askedAt
			ids = append(ids, c)
		}
	}
	return ids
}

func (t *lagTracker) record(c status.ConversationID, askedAt time.Time, lastSeq, passed uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[c]
	e.askedAt = askedAt
	e.lastSeq = lastSeq
	if lastSeq <= passed {
		e.completeAt = askedAt
	}
}

// pollLags returns when ctx ends.
func (r *Reader) pollLags(ctx context.Context, from remote) {
	for pause.For(ctx.Done(), lagPollInterval) {
		var all errgroup.Group
		all.SetLimit(lagPollWorkers)
		for _, c := range r.lags.due(r.progress.passed()) {
			all.Go(func() error {
				askedAt := time.Now()
				if seq, err := r.lastSequenceOf(ctx, from, c); err == nil {
					r.lags.record(c, askedAt, seq, r.progress.passed())
				}
				return nil // the next poll asks again
			})
		}
		_ = all.Wait()
	}
}
