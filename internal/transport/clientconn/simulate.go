package clientconn

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// Outcome is the simulated result of a SUB or PUB.
type Outcome struct {
	Refused clienterr.Refusal
	Grant   *session.Grant // the grant that decided it
	Joined  bool           // the grant would have to be extended
	Usage   []limit.Usage  // current usage of the limits
}

// PreviewFunc returns the grant that the callout would issue to the user now. A denial is a
// *session.Denial.
type PreviewFunc func(context.Context, status.UserID, session.AccessRequest) (*session.Grant, error)

// Simulate evaluates a SUB or PUB under the given grant, using the real checks but without side
// effects. The session is nil for a future connection. Errors come from preview.
func (h *Hub) Simulate(ctx context.Context, q session.Question, grant *session.Grant, s *Session, preview PreviewFunc) (o Outcome, previewErr error) {
	if s != nil {
		ctx = credential.With(ctx, new(s.Claim()))
	}
	o.Grant = grant
	var v limit.Result
	v, o.Usage = h.simulateLimits(ctx, q, grant, s)
	counted := func() clienterr.Refusal {
		if q.Action == session.Publish || !v.Refused() {
			return clienterr.Refusal{}
		}
		return clienterr.ByLimit(v)
	}
	extend := func(g *session.Grant) (*session.Grant, clienterr.Refusal) {
		next, r, err := h.simulateJoin(ctx, q.Subject, g, s, v.Free, counted, preview)
		previewErr = err
		if next != g {
			o.Grant = next
			o.Joined = true
		}
		return next, r
	}
	if q.Action == session.Publish {
		o.Refused = access.Publish(grant, q.Subject, extend)
		if !o.Refused.IsRefused() && access.IsRequest(q.Subject) && s != nil {
			o.Refused = s.CheckRequestLimit()
		}
		return o, previewErr
	}
	o.Refused = access.Subscribe(grant, q.Subject, q.Queue, extend)
	if !o.Refused.IsRefused() {
		o.Refused = counted()
	}
	return o, previewErr
}

// simulateJoin is like join, but requests no decision. restored is true if the subscription
// restores one from before a reconnect.
func (h *Hub) simulateJoin(ctx context.Context, subject string, g *session.Grant, s *Session, restored bool, beforeCallout func() clienterr.Refusal, preview PreviewFunc) (*session.Grant, clienterr.Refusal, error) {
	c, ok := status.ConversationOf(subject)
	if !ok || g.Covers(c) {
		return g, clienterr.Refusal{}, nil
	}
	var cred *access.Credential
	if s != nil {
		cred = s.currentCredential()
	}
	if r := h.deps.Access.CheckJoin(ctx, c, g.User, cred, restored); r.IsRefused() {
		return g, r, nil
	}
	if r := beforeCallout(); r.IsRefused() {
		return g, r, nil
	}
	want := []status.ConversationID{c}
	if cred != nil {
		var err error
		if want, err = cred.PlanGrant(c); err != nil {
			return g, access.Refusal(err), nil
		}
	}
	next, err := preview(ctx, g.User, session.AccessRequest{Want: want})
	if err != nil {
		return g, clienterr.Refusal{}, err
	}
	return next, clienterr.Refusal{}, nil
}

// simulateLimits checks a SUB against the limits without counting it, and returns their usage.
func (h *Hub) simulateLimits(ctx context.Context, q session.Question, grant *session.Grant, s *Session) (limit.Result, []limit.Usage) {
	op := h.subOp(ctx, q.Subject)
	now := time.Now()
	meterRules, changeRule := h.limitRules(grant)
	var v, c limit.Result
	var usage limit.MeterUsage
	var changes limit.Usage
	counting := false
	if s != nil {
		s.mu.Lock()
		if counting = s.meter != nil; counting {
			v = s.meter.Check(op)
			usage = s.meter.Usage(now)
			c = s.changes.Check(now, changeSubject(q.Subject))
			changes = s.changes.Usage(now)
		}
		s.mu.Unlock()
	}
	if !counting {
		meter := limit.NewMeter(meterRules)
		v = meter.Check(op)
		usage = meter.Usage(now)
		c, changes = h.changes.Check(now, string(q.User), changeSubject(q.Subject), changeRule)
		c = limit.Result{Free: c.Free} // a new connection's first change is always allowed
	}
	if !v.Refused() && countsAsChange(q.Subject) {
		v = c
	}
	return v, []limit.Usage{usage.Subscriptions, usage.Categories, usage.CategoriesPerConversation, changes, h.deps.Access.GrantChanges(now, q.User)}
}
