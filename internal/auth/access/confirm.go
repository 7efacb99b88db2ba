package access

import (
	"context"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// A grant lasts much longer than a reply of an external directory may be relied on. So a granted conversation
// is confirmed again: for a new subscription, before a delivery (Gate), and once a minute.

const (
	// lastGoodAfter is how long a check may take before Deps.HasLastGood applies. A busy page's next check
	// begins earlier than that before its gate closes, so the page does not wait.
	lastGoodAfter = renewGateBefore * 3 / 4
	// restFactor lets a slot whose checks time out be used for about a third of the time.
	restFactor = 3
)

// confirmations limits the checks of open subscriptions, so that they leave room for logins.
type confirmations struct {
	slots   fairqueue.Shares[status.ConversationID]
	running singleflight.Group // by user and conversation, so that one pair takes one slot
	warning rate.Sometimes
}

// confirmation is the result of one check.
type confirmation struct {
	began    time.Time
	admitted bool
}

// NeedsConfirmations reports whether the directory may change without reporting it.
func (a *Access) NeedsConfirmations() bool { return a.opts.MaxConfirmations > 0 }

// ConfirmGranted is CheckJoin for a conversation that c's grant already covers. It does nothing unless
// NeedsConfirmations.
func (a *Access) ConfirmGranted(ctx context.Context, id status.ConversationID, user status.UserID, c *Credential) clienterr.Refusal {
	if !a.NeedsConfirmations() {
		return clienterr.Refusal{}
	}
	r := a.checkAccess(ctx, id, user, nil)
	if r.Metric == metrics.RefusalConversation && c != nil {
		c.scheduleReview([]status.ConversationID{id})
	}
	return r
}

// Confirm checks a conversation in which the user has an open subscription, and returns when the check began.
// If access is lost, the grant loses the conversation. ok is also false if the directory does not reply.
func (c *Credential) Confirm(ctx context.Context, id status.ConversationID, user status.UserID) (began time.Time, ok bool) {
	a := c.access
	done := a.confirmations.running.DoChan(string(id)+" "+string(user), func() (any, error) { return a.confirm(id, user) })
	late := time.NewTimer(lastGoodAfter)
	defer late.Stop()
	for {
		select {
		case <-ctx.Done():
			return time.Time{}, false
		case outcome := <-done:
			return c.applyConfirmation(id, outcome)
		case <-late.C:
			if a.deps.HasLastGood != nil && a.deps.HasLastGood(id, user) {
				a.tasks.Go(func() { c.applyLater(id, done) })
				return time.Now(), true
			}
		}
	}
}

// applyLater ends the access if a check that nobody waits for says so.
func (c *Credential) applyLater(id status.ConversationID, done <-chan singleflight.Result) {
	select {
	case outcome := <-done:
		c.applyConfirmation(id, outcome)
	case <-c.access.tasks.Closing():
	}
}

func (c *Credential) applyConfirmation(id status.ConversationID, outcome singleflight.Result) (began time.Time, ok bool) {
	result := outcome.Val.(confirmation)
	if outcome.Err == nil && !result.admitted {
		c.scheduleReview([]status.ConversationID{id})
	}
	return result.began, outcome.Err == nil && result.admitted
}

// confirm waits for a slot and asks the directory, which applies its own timeout.
func (a *Access) confirm(id status.ConversationID, user status.UserID) (confirmation, error) {
	ctx := a.tasks.Context()
	if err := a.confirmations.slots.Acquire(ctx, id); err != nil {
		return confirmation{}, err
	}
	began := time.Now()
	defer func() { a.releaseSlot(id, time.Since(began)) }()
	admitted, err := a.deps.Directory.Admits(ctx, id, user)
	if err != nil && ctx.Err() == nil {
		a.confirmations.warning.Do(func() {
			a.opts.Logger.Warn("cannot confirm the access of open subscriptions; their statuses wait until the directory replies", "error", err)
		})
	}
	return confirmation{began, admitted}, err
}

// releaseSlot keeps the slot for a while after a slow check. A directory that works through a queue, such as
// a responder that handles one request at a time, would otherwise answer every check just too late.
func (a *Access) releaseSlot(id status.ConversationID, took time.Duration) {
	rest := restFactor * (took - a.opts.SlowConfirmation)
	if rest <= 0 {
		a.confirmations.slots.Release(id)
		return
	}
	time.AfterFunc(rest, func() { a.confirmations.slots.Release(id) })
}
