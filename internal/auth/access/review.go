package access

import (
	"context"
	"errors"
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

// reviews looks again at the grants that cover a conversation whose access has
// changed. Changes that come while it is busy with a conversation are taken together;
// a conversation about which the directory is slow holds up no other.
type reviews struct {
	access  *Access
	wake    chan struct{}
	slots   chan struct{} // holds a value for each regrant under way
	changes atomic.Uint64 // counts what Access.Changes counts

	spellings spellingChanges

	mu       sync.Mutex // guards what follows
	pending  map[status.ConversationID]struct{}
	inReview map[status.ConversationID]struct{} // that are looked at now
	failed   map[status.ConversationID]struct{} // about which the directory has not answered
	backoff  pause.Backoff                      // until those are looked at again
}

func newReviews(a *Access) *reviews {
	return &reviews{
		access:   a,
		wake:     make(chan struct{}, 1),
		slots:    make(chan struct{}, maxConcurrentRegrants),
		pending:  map[status.ConversationID]struct{}{},
		inReview: map[status.ConversationID]struct{}{},
		failed:   map[status.ConversationID]struct{}{},
		backoff:  pause.Backoff{First: minRetryDelay, Max: maxRetryDelay},
	}
}

// Changed tells that the owner or the members of a conversation have changed, or that it
// is gone. It does not wait: within a second, the grants of those who lost access are
// replaced.
func (a *Access) Changed(c status.ConversationID) {
	a.reviews.spellings.record(&a.reviews.spellings.conversations, string(c))
	a.reviews.add(c)
}

// ChangedOf is Changed for all conversations of one user, as far as that user goes.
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

// ChangedAll is Changed for every conversation that a grant covers.
func (a *Access) AllChanged() {
	a.reviews.changes.Add(1)
	for _, c := range a.allCredentials() {
		if g := c.Grant(); g != nil {
			a.reviews.add(g.Conversations...)
		}
	}
}

// Changes counts the calls of Changed, ChangedOf and ChangedAll, or more.
func (a *Access) Changes() uint64 { return a.reviews.changes.Load() }

func (r *reviews) add(changed ...status.ConversationID) {
	r.changes.Add(1)
	r.mu.Lock()
	for _, c := range changed {
		r.pending[c] = struct{}{}
	}
	r.mu.Unlock()
	r.signal()
}

func (r *reviews) signal() {
	pause.Wake(r.wake)
}

// take returns what is to be looked at now, and says that it is: nothing that is
// looked at already, and no more than lookedAtOnce in all.
func (r *reviews) claimPending() (claimed []status.ConversationID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.pending {
		if len(r.inReview) == maxConcurrentReviews {
			break
		}
		if _, busy := r.inReview[id]; !busy {
			delete(r.pending, id)
			r.inReview[id] = struct{}{}
			claimed = append(claimed, id)
		}
	}
	return claimed
}

// looked tells that the conversation has been looked at.
func (r *reviews) finishReview(id status.ConversationID) {
	r.mu.Lock()
	delete(r.inReview, id)
	more := len(r.pending) > 0
	r.mu.Unlock()
	if more {
		r.signal()
	}
}

// While the directory does not answer, it is asked again after a pause that doubles. What
// is open goes on, until the grants end: nobody knows that access was lost.
const (
	minRetryDelay = time.Second
	maxRetryDelay = 15 * time.Second
)

// again has the conversations looked at once more, as there was no answer.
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
	maps.Copy(r.pending, r.failed)
	clear(r.failed)
	r.mu.Unlock()
	r.signal()
}

// answered tells that the directory answers.
func (r *reviews) resetRetryDelay() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backoff.Reset()
}

// lookedAtOnce bounds the conversations that are looked at, asksAtOnce what the
// directory is asked about each at a time.
const (
	maxConcurrentReviews = 64
	maxLookupsPerReview  = 8
)

// reviewsAtOnce bounds the regrants that reviews have under way.
const maxConcurrentRegrants = 16

// reviewEvery is how far apart the regrants are that reviews ask for on behalf of
// one login, whatever changes: a user whose access changes all the time costs no
// more, and is late by no more than this.
const minReviewInterval = 250 * time.Millisecond

// run reviews until stop.
func (r *reviews) run() {
	for {
		select {
		case <-r.access.tasks.Closing():
			return
		case <-r.wake:
		}
		for _, id := range r.claimPending() {
			r.access.tasks.Go(func() { // ends when the directory has answered, or with stop
				defer r.finishReview(id)
				r.reviewConversation(id)
			})
		}
		r.reviewSpellings()
	}
}

// look asks who may still see the conversation, of those whose grant covers it.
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

// reviewSoon reviews the conversations at once, or when the last review of the
// credential is reviewEvery ago; what comes until then is reviewed together.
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
	c.access.tasks.Go(func() { c.runPendingReview(wait) }) // ends with the review, or with stop
}

// reviewDue waits, and reviews what is due then.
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
	c.pendingReview, c.lastReview = nil, time.Now()
	c.mu.Unlock()
	c.review(ids)
}

// resize tells the browsers which categories a conversation has now.
func (c *Credential) setCategories(id status.ConversationID, categories []string) {
	for _, b := range c.attachedClients() {
		b.SetCategories(id, categories)
	}
}

// review takes from the grant what its user has lost of the conversations, and asks for
// another one. If there is none just now, what is left goes on.
func (c *Credential) review(covered []status.ConversationID) {
	lost, failed := c.removeLostAccess(covered)
	if !lost && len(failed) == 0 || c.access.dropIfIdle(c) {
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
		c.invalidateIfUnattached() // a login under way asks again
	case errors.As(err, &denial) && denial.Final:
		c.closeAll(clienterr.CloseDenied(denial.Reason))
	default:
		c.access.opts.Logger.Warn("cannot renew a grant after access was revoked; clients keep the remaining permissions of the old grant", "error", err)
	}
}

// takeBack forgets the grant, unless a browser holds it already.
func (c *Credential) invalidateIfUnattached() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.clients) == 0 {
		c.invalidateLocked()
	}
}

// lost is true when the user may not see one of the conversations any more: the grant is
// without it then, whoever else does not answer. About those that are unanswered nobody
// can tell just now.
func (c *Credential) removeLostAccess(covered []status.ConversationID) (lost bool, failed []status.ConversationID) {
	ctx, cancel := context.WithTimeout(c.access.tasks.Context(), c.access.opts.DecisionTimeout)
	defer cancel()
	g := c.Grant()
	if g == nil {
		return false, nil // nothing is held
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
		c.scheduleReview(revoked) // there is another grant by now
	}
	return lost, failed
}

// withdraw takes the conversations from the grant g, for every browser that shares it. It
// is false when g is not in force any more.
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
