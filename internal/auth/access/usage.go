package access

import (
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

// A grant covers at most session.MaxConversations. When it is full, the least recently used
// conversation is evicted. With other policies, a user with slightly more conversations could
// need a new decision, as costly as a login, for every request.

// lruState records when each of the grant's conversations was last used, as a logical counter.
// last is parallel to grant.Conversations.
type lruState struct {
	last  []uint32
	count uint32
}

// carryOver returns the state for a new grant. Conversations in both grants keep their value,
// and new ones become the most recently used.
func (s lruState) carryOver(before, after *session.Grant) lruState {
	next := lruState{last: make([]uint32, len(after.Conversations)), count: s.count + 1}
	for i, c := range after.Conversations {
		next.last[i] = next.count
		if before == nil {
			continue
		}
		if j, ok := before.Index(c); ok {
			next.last[i] = s.last[j]
		}
	}
	return next
}

// Touch marks the conversation as most recently used.
func (c *Credential) Touch(id status.ConversationID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.grant == nil {
		return
	}
	if i, ok := c.grant.Index(id); ok {
		c.lru.count++
		c.lru.last[i] = c.lru.count
	}
}

// PlanGrant returns the conversations that the grant would cover if id were added, or
// ErrGrantFull if there is no capacity.
func (c *Credential) PlanGrant(id status.ConversationID) ([]status.ConversationID, error) {
	return c.planGrant(requirement{conversations: []status.ConversationID{id}})
}

// planGrant returns the conversations to request for the next grant. It includes all required
// and active conversations, and fills the remaining capacity with likely ones and then those of
// the current grant, most recently used first. It returns ErrGrantFull if the required and
// active ones alone exceed the limit.
func (c *Credential) planGrant(n requirement) ([]status.ConversationID, error) {
	used := c.activeConversations()
	want := map[status.ConversationID]struct{}{}
	for _, id := range n.conversations {
		want[id] = struct{}{}
	}
	if n.join != "" {
		want[n.join] = struct{}{}
	}
	for _, id := range c.conversationsByRecency() {
		if _, ok := used[id]; ok {
			want[id] = struct{}{}
		}
	}
	if len(want) > session.MaxConversations {
		return nil, ErrGrantFull
	}
	for _, id := range slices.Concat(n.likely, c.conversationsByRecency()) {
		if len(want) == session.MaxConversations {
			break
		}
		want[id] = struct{}{}
	}
	return slices.Sorted(maps.Keys(want)), nil
}

// conversationsByRecency returns the grant's conversations, most recently used first.
func (c *Credential) conversationsByRecency() []status.ConversationID {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.grant == nil {
		return nil
	}
	order := make([]int, len(c.grant.Conversations))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return int(c.lru.last[b]) - int(c.lru.last[a]) })
	ids := make([]status.ConversationID, len(order))
	for i, at := range order {
		ids[i] = c.grant.Conversations[at]
	}
	return ids
}

// isFull reports whether active conversations take up the grant's entire capacity.
func (c *Credential) isFull() bool { return len(c.activeConversations()) >= session.MaxConversations }

// activeConversations returns the conversations in which an attached client has a subscription
// or a pending request.
func (c *Credential) activeConversations() map[status.ConversationID]struct{} {
	used := map[status.ConversationID]struct{}{}
	for _, b := range c.attachedClients() {
		b.AddActiveConversations(used)
	}
	return used
}

// checkGrantChange checks the user's grant change limit without counting a change.
func (a *Access) checkGrantChange(u status.UserID) limit.Result {
	return a.grantChanges.Check(time.Now(), u)
}

// countGrantChange counts one grant change for the user, or returns a *LimitedError if the
// limit is exceeded. b is the requesting client.
func (a *Access) countGrantChange(b Client, u status.UserID) error {
	v := a.grantChanges.Take(time.Now(), u)
	if v.Refused() {
		return &LimitedError{v}
	}
	if v.Hit() {
		b.RecordDryRunHit(v)
	}
	return nil
}
