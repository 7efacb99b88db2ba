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

// Sessions returns the connections that are logged in and that f selects, by ID.
func (h *Hub) Sessions(f session.Filter) []session.Info {
	list := []session.Info{}
	for {
		first, gone := h.first(f), 0
		for _, b := range first {
			if info, ok := b.info(); ok {
				list = append(list, info)
			} else {
				gone++
			}
		}
		if gone == 0 || f.Limit == 0 {
			return list
		}
		f.After, f.Limit = first[len(first)-1].id, gone // a short page would end the list
	}
}

// first returns the browsers that f selects, by id. With a limit, it sorts only twice that many
// at a time.
func (h *Hub) first(f session.Filter) (list []*Browser) {
	text, highest := strings.ToLower(f.Text), uint64(math.MaxUint64)
	trim := func() {
		slices.SortFunc(list, func(a, b *Browser) int { return cmp.Compare(a.id, b.id) })
		if f.Limit > 0 && len(list) > f.Limit {
			list, highest = list[:f.Limit], list[f.Limit-1].id
		}
	}
	for _, b := range h.all() {
		if b.id <= f.After || b.id > highest {
			continue
		}
		user, ok := b.user()
		if !ok || f.User != "" && user != f.User || text != "" && !strings.Contains(strings.ToLower(string(user)), text) ||
			f.Conversation != "" && !b.subscribesIn(f.Conversation) {
			continue
		}
		if list = append(list, b); len(list) == 2*f.Limit {
			trim()
		}
	}
	trim()
	return list
}

func (b *Browser) subscribesIn(c status.ConversationID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, sub := range b.subs {
		if sub.conversation == c {
			return true
		}
	}
	return false
}

// LoggedIn returns the browsers of the user, "" for everybody, by id.
func (h *Hub) LoggedIn(user status.UserID) []*Browser {
	return h.first(session.Filter{User: user})
}

// user is who has logged in; false before that, and after the end.
func (b *Browser) user() (status.UserID, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.credential == nil || b.grant == nil || b.closing {
		return "", false
	}
	return b.grant.User, true
}

// info is false when the browser has gone meanwhile.
func (b *Browser) info() (session.Info, bool) {
	now := time.Now()
	b.mu.Lock()
	if b.credential == nil || b.grant == nil || b.changes == nil {
		b.mu.Unlock()
		return session.Info{}, false
	}
	info := session.Info{
		ID:                  b.SessionID(),
		User:                b.grant.User,
		Address:             b.remote.Addr().Unmap().String(),
		Transport:           b.dialect.Transport(),
		ConnectedAt:         b.opened.UTC(),
		Name:                b.login.Name,
		Lang:                b.login.Lang,
		Version:             b.login.Version,
		RTTMilliseconds:     float64(b.rtt.Load()/1e3) / 1e3,
		SubscriptionChanges: b.changes.Usage(now).Used,
	}
	if !b.grant.Expires.IsZero() {
		info.Expires = b.grant.Expires.UTC()
	}
	subs := slices.Collect(maps.Values(b.subs))
	b.mu.Unlock()

	used := map[status.ConversationID]struct{}{}
	info.Subscriptions = make([]session.Subscription, len(subs))
	for i, sub := range subs {
		delivered, _ := b.out.Counts(&sub.tally)
		info.Subscriptions[i] = session.Subscription{Subject: sub.subject, Queue: sub.queue, Delivered: delivered}
		info.Delivered += delivered
		if sub.conversation != "" {
			used[sub.conversation] = struct{}{}
		}
	}
	slices.SortFunc(info.Subscriptions, func(a, b session.Subscription) int { return strings.Compare(a.Subject, b.Subject) })
	info.Conversations = slices.AppendSeq([]status.ConversationID{}, maps.Keys(used))
	slices.Sort(info.Conversations)
	info.QueueBytes = b.out.Backlog()
	return info, true
}

// Kick closes the connections of the user, with the reason as the close frame's. It
// returns how many it closed. by is who kicks, for the audit. An empty reason is a plain
// one.
func (h *Hub) Kick(user status.UserID, reason, by string) int {
	why := clienterr.CloseByOperator()
	if reason != "" {
		why = clienterr.CloseKicked(reason)
	}
	why.Kind = "" // noted here, with who did it
	n := 0
	for _, b := range h.LoggedIn(user) {
		e := b.event(audit.KindKicked)
		e.Actor = by
		e.Reason, e.Code = b.dialect.Told(why)
		b.Close(why)
		h.deps.Audit.Record(e)
		n++
	}
	return n
}

// Use returns who listens in the conversation.
func (h *Hub) Use(c status.ConversationID) session.Usage {
	use := session.Usage{Categories: map[status.Category]int{}}
	users := map[status.UserID]struct{}{}
	var covered []string // by a wildcard; read when the first one is met
	for _, b := range h.first(session.Filter{Conversation: c}) {
		user, categories, wildcard := b.listensIn(c)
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
	use.Users, use.Who = len(users), users
	return use
}

// listensIn returns the categories of the conversation that the browser subscribes
// to by name, and whether it has a wildcard there.
func (b *Browser) listensIn(c status.ConversationID) (user status.UserID, categories map[status.Category]struct{}, wildcard bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.grant == nil {
		return "", nil, false
	}
	categories = map[status.Category]struct{}{}
	for _, sub := range b.subs {
		name, ok := strings.CutPrefix(sub.subject, "status."+string(c)+".")
		switch {
		case !ok:
		case name == "*" || name == ">":
			wildcard = true
		default:
			categories[status.Category(name)] = struct{}{}
		}
	}
	return b.grant.User, categories, wildcard
}
