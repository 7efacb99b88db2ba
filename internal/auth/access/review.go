package access

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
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

	mu       sync.Mutex                         // guards the fields below
	pending  map[status.ConversationID]uint64   // with the number of the oldest change
	inReview map[status.ConversationID]uint64   // likewise
	failed   map[status.ConversationID]struct{} // directory lookup failed; to be retried
	backoff  pause.Backoff                      // delay before the next retry
}

func newReviews(a *Access) *reviews {
	return &reviews{
		access:   a,
		wake:     make(chan struct{}, 1),
		slots:    make(chan struct{}, maxConcurrentRegrants),
		pending:  map[status.ConversationID]uint64{},
		inReview: map[status.ConversationID]uint64{},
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
		if _, isPending := r.pending[id]; !isPending {
			r.pending[id] = change
		}
	}
}

func (r *reviews) signal() {
	pause.Wake(r.wake)
}

// claimPending marks pending conversations as in review and returns them. It skips those
// already in review, and at most maxConcurrentReviews are in review at once.
func (r *reviews) claimPending() (claimed []status.ConversationID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, change := range r.pending {
		if len(r.inReview) == maxConcurrentReviews {
			break
		}
		if _, busy := r.inReview[id]; !busy {
			delete(r.pending, id)
			r.inReview[id] = change
			claimed = append(claimed, id)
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
// lost, so it continues until the grants expire.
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
		for _, id := range r.claimPending() {
			r.access.tasks.Go(func() { // exits when the lookups finish, or on Stop
				defer r.finishReview(id)
				r.reviewConversation(id)
			})
		}
		r.reviewSpellings()
	}
}

// reviewConversation rechecks access for every credential whose grant covers the conversation.
func (r *reviews) reviewConversation(id status.ConversationID) {
	var covering []*Credential
	for _, c := range r.access.allCredentials() {
		if g := c.Grant(); g != nil && g.Covers(id) {
			covering = append(covering, c)
		}
	}
	if len(covering) == 0 {
		return
	}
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

// scheduleReview reviews the conversations as soon as minReviewInterval has passed since the
// credential's last review. Conversations added in the meantime join the same review.
func (c *Credential) scheduleReview(ids []status.ConversationID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	scheduled := len(c.pendingReview) > 0
	for _, id := range ids {
		if c.pendingReview == nil {
			c.pendingReview = map[status.ConversationID]struct{}{}
		}
		c.pendingReview[id] = struct{}{}
	}
	if scheduled || len(c.pendingReview) == 0 {
		return
	}
	wait := max(0, minReviewInterval-time.Since(c.lastReview))
	c.access.tasks.Go(func() { c.runPendingReview(wait) }) // exits after the review, or on Stop
}

// runPendingReview waits and then reviews the pending conversations.
func (c *Credential) runPendingReview(wait time.Duration) {
	r := c.access.reviews
	if !pause.For(r.access.tasks.Closing(), wait) {
		return
	}
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-r.access.tasks.Closing():
		return
	}
	c.mu.Lock()
	ids := slices.Collect(maps.Keys(c.pendingReview))
	c.pendingReview = nil
	c.lastReview = time.Now()
	c.mu.Unlock()
	c.review(ids)
}

// setCategories passes a conversation's current categories to the attached clients.
func (c *Credential) setCategories(id status.ConversationID, categories []string) {
	for _, b := range c.attachedClients() {
		b.SetCategories(id, categories)
	}
}

// review removes from the grant any of the given conversations that the user has lost, and then
// requests a new grant. If that fails transiently, the reduced grant stays in effect.
func (c *Credential) review(covered []status.ConversationID) {
	lost, failed := c.removeLostAccess(covered)
	if !lost && len(failed) == 0 {
		return
	}
	if dropped := c.access.dropIfIdle(c); dropped {
		return
	}
	c.access.reviews.scheduleRetry(failed)
	if !lost {
		return
	}
	err := c.regrant()
	var denial *session.Denial
	switch {
	case err == nil:
	case errors.Is(err, errNoClient):
		c.invalidateIfUnattached() // a login in progress requests a new grant
	case errors.As(err, &denial) && denial.Final:
		c.closeAll(clienterr.CloseDenied(denial.Reason))
	default:
		c.access.opts.Logger.Warn("cannot renew a grant after access was revoked; clients keep the remaining permissions of the old grant", "error", err)
	}
}

// invalidateIfUnattached drops the grant unless a client is attached.
func (c *Credential) invalidateIfUnattached() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.clients) == 0 {
		c.invalidateLocked()
	}
}

// removeLostAccess checks the conversations against the directory and removes those that the
// user may no longer access from the grant, even if other lookups fail. It reports whether any
// access was lost, and which lookups failed.
func (c *Credential) removeLostAccess(covered []status.ConversationID) (lost bool, failed []status.ConversationID) {
	ctx, cancel := context.WithTimeout(c.WithClaim(c.access.tasks.Context()), c.access.opts.DecisionTimeout)
	defer cancel()
	g := c.Grant()
	if g == nil {
		return false, nil
	}
	var revoked []status.ConversationID
	for _, id := range covered {
		admitted, err := c.access.deps.Directory.Admits(ctx, id, g.User)
		if err != nil {
			failed = append(failed, id)
			continue
		}
		c.access.reviews.resetRetryDelay()
		lost = lost || !admitted
		if !admitted && g.Covers(id) {
			revoked = append(revoked, id)
		}
	}
	if len(revoked) > 0 && !c.removeConversations(g, revoked) {
		_, failedAgain := c.removeLostAccess(revoked) // the grant was replaced concurrently
		failed = append(failed, failedAgain...)
	}
	return lost, failed
}

// removeConversations removes the conversations from grant g for all attached clients. It
// returns false if g is no longer the current grant.
func (c *Credential) removeConversations(g *session.Grant, lost []status.ConversationID) bool {
	c.mu.Lock()
	if c.grant != g {
		c.mu.Unlock()
		return false
	}
	c.replaceLocked(g.Without(lost))
	c.scheduleRenewalLocked()
	c.mu.Unlock()
	for _, b := range c.attachedClients() {
		b.ApplyGrant()
	}
	return true
}
