package access

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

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
	g := c.Grant()
	if g == nil {
		return false, nil
	}
	denied, failed := c.lookUp(g.User, covered)
	lost = len(denied) > 0
	revoked := slices.DeleteFunc(denied, func(id status.ConversationID) bool { return !g.Covers(id) })
	if len(revoked) > 0 && !c.removeConversations(g, revoked) {
		_, failedAgain := c.removeLostAccess(revoked) // the grant was replaced concurrently
		failed = append(failed, failedAgain...)
	}
	return lost, failed
}

// lookUp returns the conversations that the directory denies the user, and those whose lookup failed.
func (c *Credential) lookUp(user status.UserID, ids []status.ConversationID) (denied, failed []status.ConversationID) {
	ctx, cancel := context.WithTimeout(c.WithClaim(c.access.tasks.Context()), c.access.opts.DecisionTimeout)
	defer cancel()
	for _, id := range ids {
		admitted, err := c.access.deps.Directory.Admits(ctx, id, user)
		if err != nil {
			failed = append(failed, id)
			continue
		}
		c.access.reviews.resetRetryDelay()
		if !admitted {
			denied = append(denied, id)
		}
	}
	return denied, failed
}

// adoptGrant sets a grant whose decision began when Access.Changes had the given value. If access has
// changed since, the callout may have seen the old state, and the removal may already be confirmed.
func (c *Credential) adoptGrant(g *session.Grant, changes uint64) {
	decided := g.Conversations
	needsReview := false
	if now := c.access.Changes(); now != changes {
		changes = now
		denied, failed := c.lookUp(g.User, decided)
		if len(denied) > 0 {
			g = g.Without(denied)
		}
		needsReview = len(denied)+len(failed) > 0
	}
	c.setGrant(g)
	if c.access.Changes() != changes { // its review may have missed this grant
		lost, failed := c.removeLostAccess(g.Conversations)
		needsReview = needsReview || lost || len(failed) > 0
	}
	if needsReview {
		c.scheduleReview(decided)
	}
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
