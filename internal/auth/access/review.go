package access

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// reviews rechecks the grants that cover a conversation whose access has changed. Changes that
// arrive during a conversation's review are batched into the next one. A slow directory lookup
// for one conversation does not delay the others.
type reviews struct {
	access  *Access
	wake    chan struct{}
	slots   chan struct{} // semaphore for regrants in flight
	changes atomic.Uint64 // returned by Access.Changes

	spellings spellingChanges

	mu       sync.Mutex // guards the fields below
	reported changeNumbers
	matching changeNumbers // being matched with the grants
	pending  map[status.ConversationID]pendingReview
	inReview changeNumbers
	failed   map[status.ConversationID]struct{} // directory lookup failed; to be retried
	backoff  pause.Backoff                      // delay before the next retry
}

// changeNumbers has the number of each conversation's oldest change.
type changeNumbers map[status.ConversationID]uint64

type pendingReview struct {
	change   uint64
	covering []*Credential
}

func newReviews(a *Access) *reviews {
	return &reviews{
		access:   a,
		wake:     make(chan struct{}, 1),
		slots:    make(chan struct{}, maxConcurrentRegrants),
		reported: changeNumbers{},
		pending:  map[status.ConversationID]pendingReview{},
		inReview: changeNumbers{},
		failed:   map[status.ConversationID]struct{}{},
		backoff:  pause.Backoff{First: minRetryDelay, Max: maxRetryDelay},
	}
}

// Changed reports that a conversation's owner or members have changed, or that it was deleted.
// It does not block. The grants of users who lost access are replaced within a second.
func (a *Access) Changed(c status.ConversationID) {
	a.reviews.spellings.record(&a.reviews.spellings.conversations, string(c))
	a.reviews.add(c)
}

// UserChanged is like Changed for all of a user's conversations, but reviews only that user's
// grants.
func (a *Access) UserChanged(u status.UserID) {
	a.reviews.changes.Add(1)
	a.reviews.spellings.record(&a.reviews.spellings.users, string(u))
	a.reviews.signal()
	for _, c := range a.allCredentials() {
		if g := c.Grant(); g != nil && g.User == u {
			c.scheduleReview(g.Conversations)
		}
	}
}

// AllChanged is like Changed for every conversation that a grant covers.
func (a *Access) AllChanged() {
	a.reviews.changes.Add(1)
	for _, c := range a.allCredentials() {
		if g := c.Grant(); g != nil {
			a.reviews.add(g.Conversations...)
		}
	}
}

// Changes returns a counter that increases with every call of Changed, UserChanged and
// AllChanged, possibly by more than one.
func (a *Access) Changes() uint64 { return a.reviews.changes.Load() }

func (r *reviews) add(changed ...status.ConversationID) {
	r.mu.Lock()
	r.queueLocked(slices.Values(changed), r.changes.Add(1))
	r.mu.Unlock()
	r.signal()
}

func (r *reviews) queueLocked(ids iter.Seq[status.ConversationID], change uint64) {
	for id := range ids {
		if _, isReported := r.reported[id]; !isReported {
			r.reported[id] = change
		}
	}
}

func (r *reviews) signal() {
	pause.Wake(r.wake)
}

// matchReported makes the reported conversations pending, if a grant covers them. It reads the grants
// once for all of them, because an import changes many.
func (r *reviews) matchReported() {
	r.mu.Lock()
	batch := r.reported
	if len(batch) == 0 {
		r.mu.Unlock()
		return
	}
	r.matching = batch
	r.reported = changeNumbers{}
	r.mu.Unlock()
	covering := map[status.ConversationID][]*Credential{}
	for _, c := range r.access.allCredentials() {
		g := c.Grant()
		if g == nil {
			continue
		}
		for _, id := range g.Conversations {
			if _, hasChanged := batch[id]; hasChanged {
				covering[id] = append(covering[id], c)
			}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.matching = nil
	for id, credentials := range covering {
		r.pending[id] = pendingReview{change: cmp.Or(r.pending[id].change, batch[id]), covering: credentials}
	}
}

// claimPending marks pending conversations as in review and returns them. It skips those
// already in review, and at most maxConcurrentReviews are in review at once.
func (r *reviews) claimPending() map[status.ConversationID][]*Credential {
	r.mu.Lock()
	defer r.mu.Unlock()
	claimed := map[status.ConversationID][]*Credential{}
	for id, waiting := range r.pending {
		if len(r.inReview) == maxConcurrentReviews {
			break
		}
		if _, busy := r.inReview[id]; !busy {
			delete(r.pending, id)
			r.inReview[id] = waiting.change
			claimed[id] = waiting.covering
		}
	}
	return claimed
}

func (r *reviews) finishReview(id status.ConversationID) {
	r.mu.Lock()
	delete(r.inReview, id)
	more := len(r.pending) > 0
	r.mu.Unlock()
	if more {
		r.signal()
	}
}

// Failed directory lookups are retried with exponential backoff. Access is not known to be
// lost, so the grants stay.
const (
	minRetryDelay = time.Second
	maxRetryDelay = 15 * time.Second
)

// scheduleRetry schedules another review of conversations whose directory lookup failed.
func (r *reviews) scheduleRetry(failed []status.ConversationID) {
	if len(failed) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.failed) == 0 {
		time.AfterFunc(r.backoff.Next(), r.retryFailed)
	}
	for _, id := range failed {
		r.failed[id] = struct{}{}
	}
}

func (r *reviews) retryFailed() {
	r.mu.Lock()
	r.queueLocked(maps.Keys(r.failed), r.changes.Load())
	clear(r.failed)
	r.mu.Unlock()
	r.signal()
}

// resetRetryDelay resets the backoff after a successful lookup.
func (r *reviews) resetRetryDelay() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backoff.Reset()
}

// maxConcurrentReviews limits the conversations in review, and maxLookupsPerReview the
// concurrent directory lookups for each of them.
const (
	maxConcurrentReviews = 64
	maxLookupsPerReview  = 8
)

// maxConcurrentRegrants limits the regrants that reviews have in flight.
const maxConcurrentRegrants = 16

// minReviewInterval is the minimum time between reviews of one credential. It bounds the cost
// of a user whose access changes constantly, and delays a change by at most this long.
const minReviewInterval = 250 * time.Millisecond

// run processes reviews until stop is called.
func (r *reviews) run() {
	for {
		select {
		case <-r.access.tasks.Closing():
			return
		case <-r.wake:
		}
		r.matchReported()
		for id, covering := range r.claimPending() {
			r.access.tasks.Go(func() { // exits when the lookups finish, or on Stop
				defer r.finishReview(id)
				r.reviewConversation(id, covering)
			})
		}
		r.reviewSpellings()
	}
}

// reviewConversation rechecks access for the credentials whose grant covers the conversation.
func (r *reviews) reviewConversation(id status.ConversationID, covering []*Credential) {
	var lookups sync.WaitGroup
	defer lookups.Wait()
	lookups.Go(func() {
		all, err := r.access.deps.Directory.Categories(r.access.tasks.Context(), id)
		if errors.Is(err, directory.ErrUnavailable) {
			r.scheduleRetry([]status.ConversationID{id})
			return
		}
		for _, c := range covering {
			c.setCategories(id, categoryNames(all, err))
		}
	})
	slots := make(chan struct{}, maxLookupsPerReview)
	for _, c := range covering {
		slots <- struct{}{}
		lookups.Go(func() {
			defer func() { <-slots }()
			ids := []status.ConversationID{id}
			lost, failed := c.removeLostAccess(ids)
			if lost {
				c.scheduleReview(ids)
			}
			if len(failed) > 0 && !r.access.dropIfIdle(c) {
				r.scheduleRetry(failed)
			}
		})
	}
}
