package presence

import "time"

// localConns holds this node's connections, debounced: a connection that has left still counts
// until the grace period ends or another connection with the same key replaces it. The caller
// supplies the time.
type localConns struct {
	grace   time.Duration
	maxKeys int
	keys    map[key]*localMember
	// leaving lists the connections in their grace period, oldest first. It may also contain
	// some that were replaced.
	leaving     []leavingConn
	connections int // open connections over all keys
}

// localMember is one user's presence in one conversation on this node.
type localMember struct {
	since          time.Time
	conns          map[uint64]struct{}
	graceDeadlines []time.Time // one per connection that has left, earliest first
}

type leavingConn struct {
	expiresAt time.Time
	key
}

func newLocalConns(grace time.Duration, maxKeys int) *localConns {
	return &localConns{grace: grace, maxKeys: maxKeys, keys: map[key]*localMember{}}
}

// join adds a connection. It returns false if that would exceed maxKeys.
func (l *localConns) join(now time.Time, k key, conn uint64) bool {
	p := l.keys[k]
	if p == nil {
		if len(l.keys) >= l.maxKeys {
			return false
		}
		p = &localMember{since: now, conns: map[uint64]struct{}{}}
		l.keys[k] = p
	}
	if _, exists := p.conns[conn]; exists {
		return true
	}
	p.conns[conn] = struct{}{}
	l.connections++
	if len(p.graceDeadlines) > 0 {
		p.graceDeadlines = p.graceDeadlines[1:]
	}
	return true
}

// leave starts the grace period of a connection. It returns false if the connection is unknown.
func (l *localConns) leave(now time.Time, k key, conn uint64) bool {
	p := l.keys[k]
	if p == nil {
		return false
	}
	if _, exists := p.conns[conn]; !exists {
		return false
	}
	delete(p.conns, conn)
	l.connections--
	expiresAt := now.Add(l.grace)
	p.graceDeadlines = append(p.graceDeadlines, expiresAt)
	l.leaving = append(l.leaving, leavingConn{expiresAt, k})
	return true
}

// expire removes the connections whose grace period is over, and returns their keys.
func (l *localConns) expire(now time.Time) (ended []key) {
	for len(l.leaving) > 0 && !l.leaving[0].expiresAt.After(now) {
		k := l.leaving[0].key
		l.leaving = l.leaving[1:]
		p := l.keys[k]
		if p == nil || len(p.graceDeadlines) == 0 || p.graceDeadlines[0].After(now) {
			continue
		}
		p.graceDeadlines = p.graceDeadlines[1:]
		ended = append(ended, k)
		if len(p.conns) == 0 && len(p.graceDeadlines) == 0 {
			delete(l.keys, k)
		}
	}
	return ended
}

// next returns when the earliest grace period ends, or zero if there is none.
func (l *localConns) next() time.Time {
	if len(l.leaving) == 0 {
		return time.Time{}
	}
	return l.leaving[0].expiresAt
}

// value returns this node's current value for the key.
func (l *localConns) value(k key) value {
	p := l.keys[k]
	if p == nil {
		return value{}
	}
	return value{min(len(p.conns)+len(p.graceDeadlines), maxConnections), p.since.UnixMilli()}
}
