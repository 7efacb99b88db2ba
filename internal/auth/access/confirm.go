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
	select {
	case <-ctx.Done():
		return time.Time{}, false
	case outcome := <-done:
		result := outcome.Val.(confirmation)
		if outcome.Err == nil && !result.admitted {
			c.scheduleReview([]status.ConversationID{id})
		}
		return result.began, outcome.Err == nil && result.admitted
	}
}

// confirm waits for a slot and asks the directory, which applies its own timeout.
func (a *Access) confirm(id status.ConversationID, user status.UserID) (confirmation, error) {
	ctx := a.tasks.Context()
	if err := a.confirmations.slots.Acquire(ctx, id); err != nil {
		return confirmation{}, err
	}
	defer a.confirmations.slots.Release(id)
	began := time.Now()
	admitted, err := a.deps.Directory.Admits(ctx, id, user)
	if err != nil && ctx.Err() == nil {
		a.confirmations.warning.Do(func() {
			a.opts.Logger.Warn("cannot confirm the access of open subscriptions; their statuses wait until the directory replies", "error", err)
		})
	}
	return confirmation{began, admitted}, err
}
