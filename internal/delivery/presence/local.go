package presence

import "time"

// local is this node's own connections, damped: a connection that left goes on to
// count as a ghost until the grace is over or until another of the same key takes
// its place. It has no clock of its own.
type localConns struct {
	grace   time.Duration
	maxKeys int // keys
	keys    map[key]*localMember
	// leaving has every ghost, the oldest first, and some that were taken over.
	leaving     []leavingConn
	connections int // of all keys, without ghosts
}

// presentHere is a user in a conversation on this node.
type localMember struct {
	since          time.Time
	conns          map[uint64]struct{}
	graceDeadlines []time.Time // when each ends, the earliest first
}

type leavingConn struct {
	expiresAt time.Time
	key
}

func newLocalConns(grace time.Duration, maxKeys int) *localConns {
	return &localConns{grace: grace, maxKeys: maxKeys, keys: map[key]*localMember{}}
}

// join counts a connection in. It is false when there are too many keys.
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

// leave makes a ghost of a connection. It is false when there is none.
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

// expire ends the ghosts whose grace is over, and returns the keys they had.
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

// next is when the earliest ghost ends; zero for never.
func (l *localConns) next() time.Time {
	if len(l.leaving) == 0 {
		return time.Time{}
	}
	return l.leaving[0].expiresAt
}

// value is what this node says of the key.
func (l *localConns) value(k key) value {
	p := l.keys[k]
	if p == nil {
		return value{}
	}
	return value{min(len(p.conns)+len(p.graceDeadlines), maxConnections), p.since.UnixMilli()}
}
