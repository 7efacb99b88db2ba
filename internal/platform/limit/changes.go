package limit

import (
	"container/list"
	"slices"
	"sync"
	"time"
)

// MaxIdleUsers is the number of disconnected users that Changes keeps, each for RestorePeriod.
// Beyond that, the user who left first is evicted, and loses both the counted changes and the
// restorable subscriptions.
const MaxIdleUsers = 65536

// Changes limits each user's subscription changes per ChangesPeriod, across all connections on
// this node and the changes that other nodes report. The SUBs and UNSUBs of one connection in
// one conversation within BatchPeriod count as one change, up to MaxBatchSize. Only SUBs are
// rejected, and rejected ones are not counted. See also ChangeMeter.ExemptFirstChanges.
//
// Restoring subscriptions after a reconnect is free. Close records the connection's subjects,
// and within RestorePeriod each may be subscribed to once more without being counted, on any of
// the user's connections. Any other SUB in that time uses up one restore credit, so switching
// to a different set is never free.
//
//	           Open          Close(set)        RestorePeriod
//	(unknown) ───────▶ in use ───────────▶ idle ─────────────────▶ (removed)
//	                      ▲                 │
//	                      └───── Open ──────┘
//
// It is safe for concurrent use.
type Changes struct {
	mu    sync.Mutex // guards the fields below and the first group of fields in user
	users map[string]*user
	idle  *list.List // of *user, in order of disconnection
}

type user struct {
	name string
	// Guarded by Changes.mu.
	open   int           // number of connections
	idle   *list.Element // nil while in use
	idleAt time.Time

	start time.Time // base for the time offsets below

	mu          sync.Mutex // guards the fields below
	latest      time.Duration
	logCapacity int // log entries needed by the largest limit seen
	log         slidingLog
	restorable  restorableSets
	duplicates  int // across all connections
}

// NewChanges returns an empty Changes.
func NewChanges() *Changes {
	return &Changes{users: map[string]*user{}, idle: list.New()}
}

// Open registers a connection of the user. The caller must close the returned meter.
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

// AddRemote counts n changes that the user made on another node under the given rule. A user
// with no local connection is tracked as if just disconnected.
func (c *Changes) AddRemote(now time.Time, name string, n int, rule Rule) {
	c.mu.Lock()
	u := c.userLocked(now, name)
	if u.open == 0 {
		if u.idle != nil {
			c.idle.Remove(u.idle)
		}
		u.idleAt = now
		u.idle = c.idle.PushBack(u)
		c.pruneLocked(now)
	}
	c.mu.Unlock()

	u.mu.Lock()
	defer u.mu.Unlock()
	at := u.advanceLocked(now)
	u.logCapacity = max(u.logCapacity, rule.Value, 1)
	for range min(n, u.logCapacity) { // the log holds no more
		u.log.add(at, u.logCapacity)
	}
}

// Prune removes users whose state has expired. Open also prunes, so Prune is needed only to
// free memory while there are no new connections.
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

// Users returns the number of tracked users, connected or not.
func (c *Changes) Users() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.users)
}

func (c *Changes) leave(now time.Time, u *user) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u.open--
	if u.open == 0 {
		u.idleAt = now
		u.idle = c.idle.PushBack(u)
		c.pruneLocked(now)
	}
}

// ChangeMeter counts one connection's changes against its user's limit. It is safe for
// concurrent use.
type ChangeMeter struct {
	changes    *Changes
	user       *user
	rule       Rule // this and the fields below are guarded by user.mu
	closed     bool
	batches    batchList
	visited    visitedSet
	duplicates int
}

// SetRule changes this connection's limit, for example after a new grant. A user's connections
// share one count but may have different limits.
func (m *ChangeMeter) SetRule(rule Rule) {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	m.rule = rule
}

// Sub checks SUBs for all subjects atomically. They must belong to one conversation and count
// as at most one change; nothing is counted if the Result is Refused. Subjects have the form
// status.<c>.<category> or presence.<c> and are matched against the restorable subscriptions.
func (m *ChangeMeter) Sub(now time.Time, subjects ...string) Result {
	u := m.user
	u.mu.Lock()
	defer u.mu.Unlock()
	at := u.advanceLocked(now)
	restorable := u.restorable
	if len(subjects) > 1 {
		restorable = restorable.clone() // work on a copy in case the SUBs are rejected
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

// Unsub records a client's UNSUB, which is always allowed. It reports whether the UNSUB counted
// as a new change. Do not call it for subscriptions that the server ends.
func (m *ChangeMeter) Unsub(now time.Time, subject string) (counted bool) {
	u := m.user
	u.mu.Lock()
	defer u.mu.Unlock()
	at := u.advanceLocked(now)
	conversation := conversationOf(subject)
	if c := m.batches.find(at, conversation); c.acceptsUnsub() {
		c.remaining--
		return false
	}
	m.countLocked(batch{conversation, at, MaxBatchSize - 1, u.log.checkChange(m.rule, at).Hit()})
	return true
}

// ExcludeBusyTime reports that the server was processing one of the connection's operations
// from since until now(). Operations sent along with it could not be read during that time, so
// it does not count toward any BatchPeriod. MaxBatchSize still applies.
func (m *ChangeMeter) ExcludeBusyTime(since time.Time, now func() time.Time) {
	u := m.user
	u.mu.Lock()
	defer u.mu.Unlock()
	m.batches.excludeInterval(since.Sub(u.start), u.advanceLocked(now()))
}

// countLocked counts a change. user.mu must be held.
func (m *ChangeMeter) countLocked(c batch) {
	m.batches.add(c)
	m.user.logCapacity = max(m.user.logCapacity, m.rule.Value, 1)
	m.user.log.add(c.start, m.user.logCapacity)
}

// Close unregisters the connection and makes its subjects restorable. subjects has one entry
// per counted subscription. Further calls do nothing.
func (m *ChangeMeter) Close(now time.Time, subjects []string) {
	u := m.user
	u.mu.Lock()
	closed := m.closed
	m.closed = true
	if !closed {
		u.duplicates -= m.duplicates
		u.restorable.add(u.advanceLocked(now), subjects)
	}
	u.mu.Unlock()
	if !closed {
		m.changes.leave(now, u)
	}
}

// AddRestorable makes subjects from an earlier connection of the user restorable, unless they
// already are. It is used when that connection was on another node or this node has restarted.
func (m *ChangeMeter) AddRestorable(now time.Time, subjects []string) {
	u := m.user
	u.mu.Lock()
	defer u.mu.Unlock()
	at := u.advanceLocked(now)
	u.restorable.add(at, slices.DeleteFunc(slices.Clone(subjects), u.restorable.has))
}

// Usage returns the user's count against this connection's limit. Used is capped at the largest
// limit among the user's connections, because the log holds no more.
func (m *ChangeMeter) Usage(now time.Time) Usage {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	m.user.advanceLocked(now)
	return Usage{Name: SubscriptionChanges, Limit: m.rule.Value, Used: m.user.log.count, DryRun: m.rule.DryRun}
}

// Restorable returns the number of subscriptions that the user can restore for free.
func (m *ChangeMeter) Restorable(now time.Time) int {
	m.user.mu.Lock()
	defer m.user.mu.Unlock()
	m.user.advanceLocked(now)
	return m.user.restorable.credits()
}

// advanceLocked converts now to an offset and drops expired state.
func (u *user) advanceLocked(now time.Time) time.Duration {
	u.latest = max(u.latest, now.Sub(u.start))
	u.log.expire(u.latest, ChangesPeriod)
	u.restorable.expire(u.latest)
	return u.latest
}

// checkChange checks whether one more change is allowed. Call expire first.
func (l *slidingLog) checkChange(rule Rule, at time.Duration) Result {
	v := l.check(SubscriptionChanges, rule, at, ChangesPeriod, 1)
	v.Counted = !v.Refused()
	return v
}
