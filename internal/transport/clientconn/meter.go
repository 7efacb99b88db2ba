package clientconn

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// limitRules returns the limits for a connection with the given grant. The grant's values
// override the settings, but dry-run flags always come from the settings.
func (h *Hub) limitRules(grant *session.Grant) (meter limit.MeterRules, changes limit.Rule) {
	meter = limit.ApplyGrant(h.opts.Limits.MeterRules, limit.CategoryTags{
		PerConnection:   grant.MaxCategories,
		PerConversation: grant.MaxCategoriesPerConversation,
		ExemptWildcards: grant.ExemptWildcards,
	})
	meter.Subscriptions.Value = grant.MaxSubscriptions
	changes = h.opts.Limits.SubscriptionChanges
	changes.Value = cmp.Or(grant.MaxChanges, changes.Value)
	return meter, changes
}

// startMeters starts enforcing the session's limits once its user is known.
func (s *Session) startMeters() {
	s.mu.Lock()
	defer s.mu.Unlock()
	meter, changes := s.hub.limitRules(s.grant)
	counts := s.hub.changes
	if credential.IsLink(s.grant.User) { // each connection is another viewer
		counts = limit.NewChanges()
	}
	s.changes = counts.Open(time.Now(), string(s.grant.User), changes)
	s.changes.ExemptFirstChanges()
	s.meter = s.changes.NewMeter(meter)
}

// setRulesLocked applies the limits of a new grant. mu must be held.
func (s *Session) setRulesLocked(grant *session.Grant) {
	if s.meter == nil {
		return // first grant; startMeters will apply it
	}
	meter, changes := s.hub.limitRules(grant)
	s.meter.SetRules(meter)
	s.changes.SetRule(changes)
}

// chargeLimits counts subscriptions of one conversation toward the limits, either all or none.
// It records dry-run hits itself; the caller must record a refusal.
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

// refundLimits undoes chargeLimits for subscriptions that were not established.
func (s *Session) refundLimits(subs ...*Subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sub := range subs {
		s.meter.Unsub(sub.op)
	}
}

// countsAsChange reports whether subscribing to or unsubscribing from subject counts as a
// subscription change. Statuses, presence and latest feeds count, because they cost an upstream
// subscription and possibly a login decision. Inboxes cost nothing, and many clients create one
// per request.
func countsAsChange(subject string) bool {
	_, ok := status.ConversationOf(subject)
	isStatusOrPresence := ok && !access.IsRequest(subject)
	return isStatusOrPresence || session.IsLatest(subject)
}

// countUnsub counts an UNSUB as a new change, or as part of a very recent one.
func (s *Session) countUnsub(sub *Subscription) {
	if !countsAsChange(sub.subject) {
		return
	}
	if now := time.Now(); s.changes.Unsub(now, changeSubject(sub.subject)) {
		s.recordChange(now)
	}
}

// sharedChangesAfter is the connection age after which its changes also count on other nodes. A
// client that moves between nodes restores subscriptions unknown to the new node, and those
// must not be counted cluster-wide.
const sharedChangesAfter = 10 * time.Second

// recordChange reports a counted change to the metrics and the other nodes.
func (s *Session) recordChange(now time.Time) {
	s.mu.Lock() // a transport may run several requests at once
	s.connMetrics.Changed(now)
	s.mu.Unlock()
	if s.hub.deps.Changed != nil && now.Sub(s.openedAt) > sharedChangesAfter && !credential.IsLink(s.Grant().User) {
		s.hub.deps.Changed(s.Grant().User)
	}
}

// AddRemoteChanges counts subscription changes that the user made on another node.
func (h *Hub) AddRemoteChanges(u status.UserID, n int) {
	h.changes.AddRemote(time.Now(), string(u), n, h.opts.Limits.SubscriptionChanges)
}

// stopMeters stops counting and records which subscriptions the user may restore uncounted
// after a reconnect.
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

// SetCategories updates the categories that a wildcard in c counts toward the limits.
func (s *Session) SetCategories(c status.ConversationID, covered []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.meter != nil {
		s.meter.SetCategories(string(c), covered)
	}
}

// refreshWildcards updates the categories counted for wildcards if the directory has changed
// since the given version. The meter misses such changes while a subscription is not yet
// counted or the grant does not yet cover its conversation.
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

// subOp describes a subscription to the meter. A wildcard counts as all categories of the
// conversation.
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

// AddActiveConversations adds the conversations in which the session has subscriptions or pending requests to
// used.
func (s *Session) AddActiveConversations(used map[status.ConversationID]struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sub := range s.subs {
		if sub.conversation != "" {
			used[sub.conversation] = struct{}{}
		}
	}
	for c := range s.pendingRequests {
		used[c] = struct{}{}
	}
}

// touchLocked marks the conversation as recently used. mu must be held.
func (s *Session) touchLocked(c status.ConversationID) {
	if s.credential != nil && c != "" {
		s.credential.Touch(c)
	}
}

// MeterUsage returns the usage of the per-connection limits. The session must be logged in.
func (s *Session) MeterUsage(now time.Time) limit.MeterUsage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.meter.Usage(now)
}

// UserUsage returns the usage of the per-user limits. The session must be logged in.
func (s *Session) UserUsage(now time.Time) []limit.Usage {
	return []limit.Usage{s.changes.Usage(now), s.hub.deps.Access.GrantChanges(now, s.Grant().User)}
}

// CountOperation counts one client operation against the rate limit.
func (s *Session) CountOperation() limit.Result {
	s.mu.Lock()
	v := s.meter.Operation(time.Now())
	s.mu.Unlock()
	if v.Hit() && v.Dry {
		s.RecordLimitHit(v, "", "")
	}
	return v
}
