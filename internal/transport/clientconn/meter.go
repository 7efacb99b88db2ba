package clientconn

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

// rules are the limits that hold for a connection with the grant: what the
// grant says, else the settings. Whether a limit only counts is the settings'.
func (h *Hub) limitRules(grant *session.Grant) (meter limit.MeterRules, changes limit.Rule) {
	meter, changes = h.opts.Limits.MeterRules, h.opts.Limits.SubscriptionChanges
	meter.Subscriptions.Value = grant.MaxSubscriptions
	meter.Categories.Value = cmp.Or(grant.MaxCategories, meter.Categories.Value)
	meter.CategoriesPerConversation.Value = cmp.Or(grant.MaxCategoriesPerConversation,
		limit.PerConversation(meter.CategoriesPerConversation.Value, grant.MaxCategories))
	changes.Value = cmp.Or(grant.MaxChanges, changes.Value)
	return meter, changes
}

// startMeters begins to count for the browser: its user is known.
func (s *Session) startMeters() {
	s.mu.Lock()
	defer s.mu.Unlock()
	meter, changes := s.hub.limitRules(s.grant)
	s.changes = s.hub.changes.Open(time.Now(), string(s.grant.User), changes)
	s.changes.ExemptFirstChanges()
	s.meter = s.changes.NewMeter(meter)
}

// setRulesLocked has the limits of another grant hold; mu is held.
func (s *Session) setRulesLocked(grant *session.Grant) {
	if s.meter == nil {
		return // the first grant: startMeters follows
	}
	meter, changes := s.hub.limitRules(grant)
	s.meter.SetRules(meter)
	s.changes.SetRule(changes)
}

// count asks the limits for more subscriptions of one conversation, all or none of them,
// and counts them. What the verdict refuses is not counted. A limit in dry-run that was hit
// is reported here; a refusal is the caller's to report.
func (s *Session) chargeLimits(subs []*Subscription) limit.Result {
	var changes []string
	for i, sub := range subs {
		s.mu.Lock()
		v := s.meter.Sub(sub.op)
		s.meter.RefundGrowth()
		s.mu.Unlock()
		if v.Hit() && v.Dry {
			s.RecordLimitHit(v, sub.subject, "")
		}
		if v.Refused() {
			s.refundLimits(subs[:i]...)
			return v
		}
		if countsAsChange(sub.subject) && !sub.changeCounted {
			changes = append(changes, changeSubject(sub.subject))
		}
	}
	if len(changes) == 0 {
		return limit.Result{}
	}
	now := time.Now()
	v := s.changes.Sub(now, changes...)
	if v.Hit() && v.Dry {
		s.RecordLimitHit(v, changes[0], "")
	}
	if v.Refused() {
		s.refundLimits(subs...)
		return v
	}
	if v.Counted {
		s.recordChange(now)
	}
	return limit.Result{}
}

// uncount gives back what count took for subscriptions that did not come about.
func (s *Session) refundLimits(subs ...*Subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sub := range subs {
		s.meter.Unsub(sub.op)
	}
}

// countsAsChange is true when the beginning and the end of a subscription are changes:
// of statuses, presence and latest feeds. They cost a subscription at the server, and perhaps a
// login decision; an inbox costs nobody anything, and many clients make one for each
// request.
func countsAsChange(subject string) bool {
	_, ok := status.ConversationOf(subject)
	return ok && !access.IsRequest(subject) || session.IsLatest(subject)
}

// countUnsub counts an UNSUB of the browser's: as a change, or with one of a moment ago.
func (s *Session) countUnsub(sub *Subscription) {
	if !countsAsChange(sub.subject) {
		return
	}
	if now := time.Now(); s.changes.Unsub(now, changeSubject(sub.subject)) {
		s.recordChange(now)
	}
}

// settled is how old a connection is when its changes count on other nodes as well. One
// that comes from another node restores what it had there, which nobody knows here: that
// must not count everywhere it goes.
const sharedChangesAfter = 10 * time.Second

// changed notes a change that was counted.
func (s *Session) recordChange(now time.Time) {
	s.mu.Lock() // a transport may run several requests at once
	s.connMetrics.Changed(now)
	s.mu.Unlock()
	if s.hub.deps.Changed != nil && now.Sub(s.openedAt) > sharedChangesAfter {
		s.hub.deps.Changed(s.Grant().User)
	}
}

// ChangedElsewhere counts subscription changes that the user has made on another node.
func (h *Hub) AddRemoteChanges(u status.UserID, n int) {
	h.changes.AddRemote(time.Now(), string(u), n, h.opts.Limits.SubscriptionChanges)
}

// closeMeters ends the counting and remembers which subscriptions the user may
// restore for free after a reconnect.
func (s *Session) stopMeters(subs map[string]*Subscription) {
	if s.changes == nil {
		return // never logged in
	}
	var subjects []string
	for _, sub := range subs {
		if countsAsChange(sub.subject) {
			subjects = append(subjects, changeSubject(sub.subject))
		}
	}
	s.changes.Close(time.Now(), subjects)
}

// Resize implements access.Browser: the meter counts what a wildcard covers.
func (b *Session) SetCategories(c status.ConversationID, covered []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.meter != nil {
		b.meter.SetCategories(string(c), covered)
	}
}

// recount has the meter see the categories of now, if some may have come or gone
// since there were so many changes: it was not told of them while the subscription
// was not counted, or the grant did not cover the conversation.
func (s *Session) refreshWildcards(subs []*Subscription, changes uint64) {
	for changes != s.hub.deps.Access.Changes() {
		changes = s.hub.deps.Access.Changes()
		for _, sub := range subs {
			if sub.op.Category == limit.Wildcard {
				s.SetCategories(sub.conversation, s.hub.deps.Access.Categories(s.ctx, sub.conversation))
			}
		}
	}
}

// subOp is the subscription as the meter sees it. A wildcard counts all the
// categories that the conversation has.
func (h *Hub) subOp(ctx context.Context, subject string) limit.SubOp {
	tokens := strings.SplitN(subject, ".", 3)
	if tokens[0] != "status" || len(tokens) < 3 {
		return limit.SubOp{}
	}
	op := limit.SubOp{Conversation: tokens[1], Category: tokens[2]}
	if tokens[2] == "*" || tokens[2] == ">" {
		op.Category = limit.Wildcard
		op.Covered = h.deps.Access.Categories(ctx, status.ConversationID(tokens[1]))
	}
	return op
}

// AddUsed implements access.Browser.
func (b *Session) AddActiveConversations(used map[status.ConversationID]struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, sub := range b.subs {
		if sub.conversation != "" {
			used[sub.conversation] = struct{}{}
		}
	}
	for c := range b.pendingRequests {
		used[c] = struct{}{}
	}
}

// usedLocked notes that the conversation was used until now; mu is held.
func (s *Session) touchLocked(c status.ConversationID) {
	if s.credential != nil && c != "" {
		s.credential.Touch(c)
	}
}

// MeterUsage is where the limits of the connection stand. It has logged in.
func (s *Session) MeterUsage(now time.Time) limit.MeterUsage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.meter.Usage(now)
}

// UserUsage is where the limits of its user stand. It has logged in.
func (s *Session) UserUsage(now time.Time) []limit.Usage {
	return []limit.Usage{s.changes.Usage(now), s.hub.deps.Access.GrantChanges(now, s.Grant().User)}
}

// Operation counts one operation of the browser's.
func (s *Session) CountOperation() limit.Result {
	s.mu.Lock()
	v := s.meter.Operation(time.Now())
	s.mu.Unlock()
	if v.Hit() && v.Dry {
		s.RecordLimitHit(v, "", "")
	}
	return v
}
