package limit

import (
	"slices"
	"time"
)

// Check returns the result that Sub would return, without counting anything.
func (m *Meter) Check(op SubOp) Result {
	v := m.Sub(op)
	if !v.Refused() {
		m.Unsub(op)
	}
	return v
}

// Check returns the result that Sub would return, without counting or restoring anything.
func (m *ChangeMeter) Check(now time.Time, subject string) Result {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	return m.user.checkLocked(now, subject, m.rule, m.batches, &m.visited)
}

// Check returns the result that Sub would return on a new connection of the user, and the
// current usage. It does not register the user.
func (c *Changes) Check(now time.Time, name, subject string, rule Rule) (Result, Usage) {
	c.mu.Lock()
	u := c.users[name]
	c.mu.Unlock()
	if u == nil {
		u = &user{name: name, start: now}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	v := u.checkLocked(now, subject, rule, nil, &visitedSet{})
	return v, Usage{Name: SubscriptionChanges, Limit: rule.Value, Used: u.log.count, DryRun: rule.DryRun}
}

func (u *user) checkLocked(now time.Time, subject string, rule Rule, t batchList, v *visitedSet) Result {
	at := u.advanceLocked(now)
	for i := range u.restorable.sets {
		if slices.Contains(u.restorable.sets[i].subjects, subject) {
			return Result{Free: true}
		}
	}
	if t.find(at, conversationOf(subject)).acceptsSubs(1) || v.isFirst(at, conversationOf(subject)) {
		return Result{}
	}
	return u.log.checkChange(rule, at)
}
