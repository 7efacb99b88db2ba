package access

import (
	"container/list"

	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/status"
)

// IdleOptions bound the grants that are kept without a browser, so that a reload of the
// page costs no login decision. Above a bound the least recently used go first: of the
// user's, then of all. Zero means the default everywhere.
type IdleOptions struct {
	Grants int // of all together. Default 10,000.
	Bytes  int // that they take. Default 32 MiB.
	// PerUser and BytesPerUser are the same of each user, who may have as many tokens
	// as the application gives. Default 20, and 1 MiB.
	PerUser      int
	BytesPerUser int
}

// WithDefaults fills the zero fields.
func (o IdleOptions) WithDefaults() IdleOptions {
	return options.Fill(o, IdleOptions{Grants: 10_000, Bytes: 32 << 20, PerUser: 20, BytesPerUser: 1 << 20})
}

// bytesOfCredential is what a credential takes beside its grant: its table entries and
// its timer.
const credentialOverheadBytes = 1 << 10

// idleGrants are the credentials without a browser. Access.mu guards it.
type idleGrants struct {
	limits   IdleOptions
	order    *list.List // of *idleGrant, the least recently used in front
	bytes    int
	users    map[status.UserID]*userIdleGrants
	elements map[*Credential]*list.Element
}

type idleGrant struct {
	credential *Credential
	user       status.UserID
	bytes      int
}

// idleOfUser is the user's part of order.
type userIdleGrants struct {
	grants []*idleGrant
	bytes  int
}

func newIdleGrants(limits IdleOptions) *idleGrants {
	return &idleGrants{limits: limits, order: list.New(), users: map[status.UserID]*userIdleGrants{}, elements: map[*Credential]*list.Element{}}
}

// add enters the credential, as used now, and returns those that are too many then. The
// credential itself may be among them.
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
	user.grants, user.bytes = append(user.grants, g), user.bytes+g.bytes
	for len(user.grants) > l.limits.PerUser || user.bytes > l.limits.BytesPerUser {
		evicted = append(evicted, l.drop(user.grants[0]))
	}
	for l.order.Len() > l.limits.Grants || l.bytes > l.limits.Bytes {
		evicted = append(evicted, l.drop(l.order.Front().Value.(*idleGrant)))
	}
	return evicted
}

// remove takes the credential out, if it is in.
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
