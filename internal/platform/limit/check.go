package limit

import (
	"slices"
	"time"
)

// Check says what Sub would say now. Nothing is held or counted.
func (m *Meter) Check(op SubOp) Result {
	v := m.Sub(op)
	if !v.Refused() {
		m.Unsub(op)
	}
	return v
}

// Check says what Sub would say now. Nothing is counted or restored.
func (m *ChangeMeter) Check(now time.Time, subject string) Result {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	return m.user.checkLocked(now, subject, m.rule, m.batches, &m.visited)
}

// Check says what Sub would say now on the next connection of the user, and how
// many changes count by now. Nobody is entered.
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
