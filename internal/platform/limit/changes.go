package limit

import (
	"container/list"
	"slices"
	"sync"
	"time"
)

// MaxIdleUsers is how many users without a connection Changes remembers, each
// for RestorePeriod. Above it the one that left first is forgotten: its next
// connection starts with nothing counted and nothing to restore.
const MaxIdleUsers = 65536

// Changes counts the subscription changes of each user over all of the user's
// connections on this node, and those that other nodes tell of: at most so many in any ChangesPeriod. What one connection
// subscribes to and unsubscribes from of one conversation within TogetherPeriod is one
// change, up to MaxTogether; only SUB is refused, and one that was refused is not counted.
// See also ChangeMeter.ExemptFirstChanges.
//
// Restoring after a reconnect is free: Close remembers what the connection
// held, and within RestorePeriod each of it may be subscribed to once more
// without being counted, on any connection of the user. Each other SUB meanwhile
// takes the place of one that could be restored, so another set is never free.
//
//	            Open            Close(set)          RestorePeriod
//	(unknown) ───────▶ in use ───────────▶ idle ─────────────────▶ (forgotten)
//	                     ▲ └──── Open ──────┘
//
// Safe for concurrent use.
type Changes struct {
	mu    sync.Mutex // guards what follows and the table fields of each user
	users map[string]*user
	idle  *list.List // of *user, the one that left first in front
}

type user struct {
	name string
	// Guarded by Changes.mu.
	open   int           // connections
	idle   *list.Element // nil while in use
	idleAt time.Time

	start time.Time // moments count from here

	mu          sync.Mutex // guards what follows
	latest      time.Duration
	logCapacity int // how many moments the largest limit asked about needs
	log         slidingLog
	restorable  restorableSets
	duplicates  int // of all connections
}

// NewChanges returns Changes that know nobody.
func NewChanges() *Changes {
	return &Changes{users: map[string]*user{}, idle: list.New()}
}

// Open enters a connection of the user. The caller closes it.
func (c *Changes) Open(now time.Time, name string, rule Rule) *ChangeMeter {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pruneLocked(now)
	u := c.userLocked(now, name)
	if u.idle != nil {
		c.idle.Remove(u.idle)
		u.idle = nil
	}
	u.open++
	return &ChangeMeter{changes: c, user: u, rule: rule}
}

func (c *Changes) userLocked(now time.Time, name string) *user {
	u := c.users[name]
	if u == nil {
		u = &user{name: name, start: now}
		c.users[name] = u
	}
	return u
}

// Elsewhere counts changes that the user has made on another node, where the rule holds. A
// user who is not connected here is remembered as one who has just left.
func (c *Changes) AddRemote(now time.Time, name string, n int, rule Rule) {
	c.mu.Lock()
	u := c.userLocked(now, name)
	if u.open == 0 {
		if u.idle != nil {
			c.idle.Remove(u.idle)
		}
		u.idleAt, u.idle = now, c.idle.PushBack(u)
		c.pruneLocked(now)
	}
	c.mu.Unlock()

	u.mu.Lock()
	defer u.mu.Unlock()
	at := u.advanceLocked(now)
	u.logCapacity = max(u.logCapacity, rule.Value, 1)
	for range min(n, u.logCapacity) { // more are not kept
		u.log.add(at, u.logCapacity)
	}
}

// Prune forgets the users of whom nothing counts any more. Open does it too, so
// it is for those who want the memory back while nobody comes.
func (c *Changes) Prune(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pruneLocked(now)
}

func (c *Changes) pruneLocked(now time.Time) {
	for e := c.idle.Front(); e != nil; e = c.idle.Front() {
		u := e.Value.(*user)
		if c.idle.Len() <= MaxIdleUsers && now.Sub(u.idleAt) < RestorePeriod {
			return
		}
		c.idle.Remove(e)
		delete(c.users, u.name)
	}
}

// Users is how many users are known, with a connection or not.
func (c *Changes) Users() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.users)
}

func (c *Changes) leave(now time.Time, u *user) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if u.open--; u.open == 0 {
		u.idleAt = now
		u.idle = c.idle.PushBack(u)
		c.pruneLocked(now)
	}
}

// ChangeMeter is one connection's hold on its user's count. Safe for concurrent use.
type ChangeMeter struct {
	changes    *Changes
	user       *user
	rule       Rule // guarded by user.mu, as what follows
	closed     bool
	batches    batchList
	visited    visitedSet
	duplicates int
}

// SetRule has another limit hold for this connection from now on, as a new grant
// may say. Connections of one user may have different ones: what is counted is
// the same, each is held to its own.
func (m *ChangeMeter) SetRule(rule Rule) {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	m.rule = rule
}

// Sub asks for a SUB of each subject, all or none of them. They are of one conversation,
// and so one change at most: it is counted unless the Verdict is Refused. A subject,
// status.<c>.<category> or presence.<c>, stands for the subscription: what is restored is
// compared with it.
func (m *ChangeMeter) Sub(now time.Time, subjects ...string) Result {
	u := m.user
	u.mu.Lock()
	defer u.mu.Unlock()
	at := u.advanceLocked(now)
	restorable := u.restorable
	if len(subjects) > 1 {
		restorable = restorable.clone() // what is taken has to come back if the rest is refused
	}
	added := 0
	for _, subject := range subjects {
		if !restorable.take(subject) {
			added++
		}
	}
	if added == 0 {
		u.restorable = restorable
		if len(subjects) > 0 {
			m.visited.add(at, conversationOf(subjects[0]))
		}
		return Result{Free: true}
	}
	conversation := conversationOf(subjects[0])
	var v Result
	if c := m.batches.find(at, conversation); c.acceptsSubs(added) {
		c.remaining -= added
	} else if m.visited.add(at, conversation) {
		m.batches.add(batch{conversation, at, max(0, MaxBatchSize-added), false})
	} else {
		v = u.log.checkChange(m.rule, at)
		if v.Refused() {
			return v
		}
		m.countLocked(batch{conversation, at, max(0, MaxBatchSize-added), v.Hit()})
	}
	u.restorable = restorable
	for range added {
		u.restorable.displace()
	}
	return v
}

// Unsub is an UNSUB by the browser; it always passes. It is true if that was counted,
// and did not belong to another change. What the server ends is no change.
func (m *ChangeMeter) Unsub(now time.Time, subject string) (counted bool) {
	u := m.user
	u.mu.Lock()
	defer u.mu.Unlock()
	at, conversation := u.advanceLocked(now), conversationOf(subject)
	if c := m.batches.find(at, conversation); c.acceptsUnsub() {
		c.remaining--
		return false
	}
	m.countLocked(batch{conversation, at, MaxBatchSize - 1, u.log.checkChange(m.rule, at).Hit()})
	return true
}

// Busy says that the server has been working on an operation of the connection since then,
// until now(). What was sent with it lay unread meanwhile, so that time is not part of any
// TogetherPeriod. MaxTogether holds all the same.
func (m *ChangeMeter) ExcludeBusyTime(since time.Time, now func() time.Time) {
	u := m.user
	u.mu.Lock()
	defer u.mu.Unlock()
	m.batches.excludeInterval(since.Sub(u.start), u.advanceLocked(now()))
}

// countLocked counts a change; user.mu is held.
func (m *ChangeMeter) countLocked(c batch) {
	m.batches.add(c)
	m.user.logCapacity = max(m.user.logCapacity, m.rule.Value, 1)
	m.user.log.add(c.start, m.user.logCapacity)
}

// Close ends the connection and remembers which subjects it held, one for each
// subscription that counted. Closing again does nothing.
func (m *ChangeMeter) Close(now time.Time, subjects []string) {
	u := m.user
	u.mu.Lock()
	closed := m.closed
	if m.closed = true; !closed {
		u.duplicates -= m.duplicates
		u.restorable.add(u.advanceLocked(now), subjects)
	}
	u.mu.Unlock()
	if !closed {
		m.changes.leave(now, u)
	}
}

// Restores has the subjects be restorable that a connection of the user is known to have had,
// if this node does not know of them: it was on another one, or this one has begun anew.
func (m *ChangeMeter) AddRestorable(now time.Time, subjects []string) {
	u := m.user
	u.mu.Lock()
	defer u.mu.Unlock()
	at := u.advanceLocked(now)
	u.restorable.add(at, slices.DeleteFunc(slices.Clone(subjects), u.restorable.has))
}

// Usage says where the user's count stands, as this connection is held to it.
// Used is at most the largest limit of the user's connections: more is not kept.
func (m *ChangeMeter) Usage(now time.Time) Usage {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	m.user.advanceLocked(now)
	return Usage{Name: SubscriptionChanges, Limit: m.rule.Value, Used: m.user.log.count, DryRun: m.rule.DryRun}
}

// Restorable is how many subscriptions the user may restore for free.
func (m *ChangeMeter) Restorable(now time.Time) int {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	m.user.advanceLocked(now)
	return m.user.restorable.credits()
}

// atLocked is the moment of now, with all forgotten that no longer counts then.
func (u *user) advanceLocked(now time.Time) time.Duration {
	u.latest = max(u.latest, now.Sub(u.start))
	u.log.expire(u.latest, ChangesPeriod)
	u.restorable.expire(u.latest)
	return u.latest
}

// change asks for one more change. Call expire first.
func (r *slidingLog) checkChange(rule Rule, at time.Duration) Result {
	v := r.check(SubscriptionChanges, rule, at, ChangesPeriod, 1)
	v.Counted = !v.Refused()
	return v
}
