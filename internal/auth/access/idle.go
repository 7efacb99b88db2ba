package access

import (
	"container/list"

	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/status"
)

// IdleOptions limits the cache of grants without clients, which lets a page reload skip the
// authorization decision. When a limit is exceeded, the least recently used grants are evicted,
// first by the per-user limits and then by the totals. A zero field selects its default.
type IdleOptions struct {
	Grants int // total number. Default 10,000.
	Bytes  int // total size. Default 32 MiB.
	// PerUser and BytesPerUser are the same limits for each user, who may have any number of
	// tokens. Default 20 and 1 MiB.
	PerUser      int
	BytesPerUser int
}

// WithDefaults returns o with defaults in its zero fields.
func (o IdleOptions) WithDefaults() IdleOptions {
	return options.Fill(o, IdleOptions{Grants: 10_000, Bytes: 32 << 20, PerUser: 20, BytesPerUser: 1 << 20})
}

// credentialOverheadBytes estimates a credential's memory apart from its grant: its map entries
// and its timer.
const credentialOverheadBytes = 1 << 10

// idleGrants is an LRU cache of the credentials that have no clients. It is guarded by
// Access.mu.
type idleGrants struct {
	limits   IdleOptions
	order    *list.List // of *idleGrant, least recently used first
	bytes    int
	users    map[status.UserID]*userIdleGrants
	elements map[*Credential]*list.Element
}

type idleGrant struct {
	credential *Credential
	user       status.UserID
	bytes      int
}

// userIdleGrants holds one user's idle grants, least recently used first.
type userIdleGrants struct {
	grants []*idleGrant
	bytes  int
}

func newIdleGrants(limits IdleOptions) *idleGrants {
	return &idleGrants{limits: limits, order: list.New(), users: map[status.UserID]*userIdleGrants{}, elements: map[*Credential]*list.Element{}}
}

// add inserts the credential as the most recently used and returns the evicted credentials,
// which may include c itself.
func (l *idleGrants) add(c *Credential, u status.UserID, bytes int) (evicted []*Credential) {
	l.remove(c)
	g := &idleGrant{c, u, bytes + credentialOverheadBytes}
	l.elements[c] = l.order.PushBack(g)
	l.bytes += g.bytes
	user := l.users[u]
	if user == nil {
		user = &userIdleGrants{}
		l.users[u] = user
	}
	user.grants = append(user.grants, g)
	user.bytes += g.bytes
	for len(user.grants) > l.limits.PerUser || user.bytes > l.limits.BytesPerUser {
		evicted = append(evicted, l.drop(user.grants[0]))
	}
	for l.order.Len() > l.limits.Grants || l.bytes > l.limits.Bytes {
		evicted = append(evicted, l.drop(l.order.Front().Value.(*idleGrant)))
	}
	return evicted
}

// remove deletes the credential if it is present.
func (l *idleGrants) remove(c *Credential) {
	if e := l.elements[c]; e != nil {
		l.drop(e.Value.(*idleGrant))
	}
}

func (l *idleGrants) drop(g *idleGrant) *Credential {
	l.order.Remove(l.elements[g.credential])
	delete(l.elements, g.credential)
	l.bytes -= g.bytes
	user := l.users[g.user]
	user.bytes -= g.bytes
	for i, other := range user.grants {
		if other == g {
			user.grants = append(user.grants[:i], user.grants[i+1:]...)
			break
		}
	}
	if len(user.grants) == 0 {
		delete(l.users, g.user)
	}
	return g.credential
}
