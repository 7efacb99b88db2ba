package clientconn

import (
	"cmp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// RecordRefusal records a refusal in the metrics and the audit log.
func (s *Session) RecordRefusal(subject string, r clienterr.Refusal) {
	e := s.auditEvent(audit.KindRefused)
	if isLinkProbingFeed(e.User, subject) {
		return
	}
	s.hub.deps.Metrics.Refused(r.Metric, false)
	if r.Limit != "" {
		e.Kind = audit.KindLimited
		e.Limit = string(r.Limit)
	}
	e.Subject = subject
	e.Reason = r.Reason
	e.Conversation, _ = status.ConversationOf(subject)
	s.hub.deps.Audit.Record(e)
}

// isLinkProbingFeed reports whether a read-only link asks for its own latest feed, which it does not have.
// @statuswire/client tries that for every ended run, and polls instead.
func isLinkProbingFeed(user status.UserID, subject string) bool {
	return credential.IsLink(user) && strings.HasPrefix(subject, session.OwnLatest)
}

// RecordDryRunHit implements access.Client.
func (s *Session) RecordDryRunHit(v limit.Result) { s.RecordLimitHit(v, "", "") }

// RecordLimitHit records a limit hit that RecordRefusal does not cover: a dry-run hit, or one
// that is not about a subscription.
func (s *Session) RecordLimitHit(v limit.Result, subject, reason string) {
	for _, name := range []limit.Name{v.Name, v.Also} {
		if name == "" {
			continue
		}
		dry := v.Dry || name == v.Also
		s.hub.deps.Metrics.Refused(metrics.Refusal(name), dry)
		e := s.auditEvent(audit.KindLimited)
		e.Limit = string(name)
		e.Subject = subject
		e.Reason = reason
		e.DryRun = dry
		e.Conversation, _ = status.ConversationOf(subject)
		s.hub.deps.Audit.Record(e)
	}
}

// recordClose records the reason for closing the connection, if it is a refusal.
func (s *Session) recordClose(closing clienterr.CloseReason) {
	if closing.Metric != "" {
		s.hub.deps.Metrics.Refused(closing.Metric, false)
	}
	if closing.Kind == "" {
		return
	}
	e := s.auditEvent(closing.Kind)
	e.Reason, e.Code = s.transport.CloseReason(closing)
	if e.User == "" {
		e.User = closing.User
	}
	if closing.Kind == audit.KindLimited {
		e.Limit = string(closing.Metric)
	}
	s.hub.deps.Audit.Record(e)
}

// recordRevoked audits subscriptions that ended because access was lost. It writes one event
// per conversation, with the number of subscriptions.
func (s *Session) recordRevoked(lost []*Subscription) {
	lost = slices.SortedFunc(slices.Values(lost), func(a, s *Subscription) int {
		return cmp.Or(strings.Compare(string(a.conversation), string(s.conversation)), strings.Compare(a.subject, s.subject))
	})
	for len(lost) > 0 {
		conversation := lost[0].conversation
		e := s.auditEvent(audit.KindRevoked)
		e.Conversation = conversation
		e.Reason = clienterr.ReasonLostAccess(conversation)
		for len(lost) > 0 && lost[0].conversation == conversation {
			e.Subject = strings.TrimSpace(e.Subject + " " + lost[0].subject)
			e.Count++
			lost = lost[1:]
		}
		s.hub.deps.Audit.Record(e)
	}
}

// auditEvent returns an audit event with the session's id, address and user.
func (s *Session) auditEvent(kind audit.Kind) audit.Event {
	e := audit.Event{Kind: kind, Address: audit.AddressOf(s.remote), Session: s.id}
	s.mu.Lock()
	if s.grant != nil {
		e.User = s.grant.User
	}
	s.mu.Unlock()
	return e
}
