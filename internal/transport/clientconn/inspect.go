package clientconn

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// Sessions returns the logged-in sessions that match f, ordered by ID.
func (h *Hub) Sessions(f session.Filter) []session.Info {
	list := []session.Info{}
	for {
		page := h.selectSessions(f)
		gone := 0
		for _, s := range page {
			if info, ok := s.info(); ok {
				list = append(list, info)
			} else {
				gone++
			}
		}
		if gone == 0 || f.Limit == 0 {
			return list
		}
		// Refill, because a short page signals the end.
		f.After = page[len(page)-1].id
		f.Limit = gone
	}
}

// selectSessions returns the sessions that match f, ordered by id. With a limit, it sorts at
// most twice that many at a time.
func (h *Hub) selectSessions(f session.Filter) (list []*Session) {
	text := strings.ToLower(f.Text)
	highest := uint64(math.MaxUint64)
	trim := func() {
		slices.SortFunc(list, func(a, b *Session) int { return cmp.Compare(a.id, b.id) })
		if f.Limit > 0 && len(list) > f.Limit {
			list = list[:f.Limit]
			highest = list[f.Limit-1].id
		}
	}
	for _, b := range h.allSessions() {
		if b.id <= f.After || b.id > highest {
			continue
		}
		user, ok := b.user()
		switch {
		case !ok:
			continue
		case f.User != "" && user != f.User:
			continue
		case text != "" && !strings.Contains(strings.ToLower(string(user)), text):
			continue
		case f.Conversation != "" && !b.hasSubscriptionIn(f.Conversation):
			continue
		}
		list = append(list, b)
		if len(list) == 2*f.Limit {
			trim()
		}
	}
	trim()
	return list
}

func (s *Session) hasSubscriptionIn(c status.ConversationID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sub := range s.subs {
		if sub.conversation == c {
			return true
		}
	}
	return false
}

// LoggedIn returns the user's sessions, ordered by id. An empty user selects all logged-in
// sessions.
func (h *Hub) LoggedIn(user status.UserID) []*Session {
	return h.selectSessions(session.Filter{User: user})
}

// user returns the logged-in user. It returns false before login and once the session is
// closing.
func (s *Session) user() (status.UserID, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.credential == nil || s.grant == nil || s.closing {
		return "", false
	}
	return s.grant.User, true
}

// info describes the session. It returns false if the session has ended.
func (s *Session) info() (session.Info, bool) {
	now := time.Now()
	s.mu.Lock()
	if s.credential == nil || s.grant == nil || s.changes == nil {
		s.mu.Unlock()
		return session.Info{}, false
	}
	info := session.Info{
		ID:                  s.SessionID(),
		User:                s.grant.User,
		Address:             s.remote.Addr().Unmap().String(),
		Transport:           s.transport.TransportName(),
		ConnectedAt:         s.openedAt.UTC(),
		Name:                s.login.Name,
		Lang:                s.login.Lang,
		Version:             s.login.Version,
		RTTMilliseconds:     float64(s.rtt.Load()/1e3) / 1e3,
		SubscriptionChanges: s.changes.Usage(now).Used,
	}
	if !s.grant.Expires.IsZero() {
		info.Expires = s.grant.Expires.UTC()
	}
	subs := slices.Collect(maps.Values(s.subs))
	s.mu.Unlock()

	used := map[status.ConversationID]struct{}{}
	info.Subscriptions = make([]session.Subscription, len(subs))
	for i, sub := range subs {
		delivered, _ := s.out.Counts(&sub.tally)
		info.Subscriptions[i] = session.Subscription{Subject: sub.subject, Queue: sub.queue, Delivered: delivered}
		info.Delivered += delivered
		if sub.conversation != "" {
			used[sub.conversation] = struct{}{}
		}
	}
	slices.SortFunc(info.Subscriptions, func(a, s session.Subscription) int { return strings.Compare(a.Subject, s.Subject) })
	info.Conversations = slices.AppendSeq([]status.ConversationID{}, maps.Keys(used))
	slices.Sort(info.Conversations)
	info.QueueBytes = s.out.Backlog()
	return info, true
}

// Kick closes the user's connections and returns their number. reason is sent in the close
// frame; if it is empty, a default is used. by names the actor in the audit log.
func (h *Hub) Kick(user status.UserID, reason, by string) int {
	closing := clienterr.CloseByOperator()
	if reason != "" {
		closing = clienterr.CloseKicked(reason)
	}
	closing.Kind = "" // audited below instead, with the actor
	n := 0
	for _, s := range h.LoggedIn(user) {
		e := s.auditEvent(audit.KindKicked)
		e.Actor = by
		e.Reason, e.Code = s.transport.CloseReason(closing)
		s.Close(closing)
		h.deps.Audit.Record(e)
		n++
	}
	return n
}

// ConversationUse counts the conversation's subscribers by connection, user and category.
func (h *Hub) ConversationUse(c status.ConversationID) session.Usage {
	use := session.Usage{Categories: map[status.Category]int{}}
	users := map[status.UserID]struct{}{}
	var covered []string // categories matched by a wildcard; loaded on first use
	for _, s := range h.selectSessions(session.Filter{Conversation: c}) {
		user, categories, wildcard := s.subscribedCategories(c)
		if len(categories) == 0 && !wildcard {
			continue
		}
		use.Connections++
		users[user] = struct{}{}
		if wildcard {
			if covered == nil {
				covered = h.deps.Access.Categories(h.ctx, c)
			}
			for _, name := range covered {
				categories[status.Category(name)] = struct{}{}
			}
		}
		for name := range categories {
			use.Categories[name]++
		}
	}
	use.Users = len(users)
	use.Who = users
	return use
}

// subscribedCategories returns the conversation's categories that the session subscribes to by
// name, and whether it has a wildcard subscription there.
func (s *Session) subscribedCategories(c status.ConversationID) (user status.UserID, categories map[status.Category]struct{}, wildcard bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.grant == nil {
		return "", nil, false
	}
	categories = map[status.Category]struct{}{}
	for _, sub := range s.subs {
		name, ok := strings.CutPrefix(sub.subject, "status."+string(c)+".")
		switch {
		case !ok:
		case name == "*" || name == ">":
			wildcard = true
		default:
			categories[status.Category(name)] = struct{}{}
		}
	}
	return s.grant.User, categories, wildcard
}
