package access

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// recalls looks again at the tokens of browsers when some have been taken back. What is
// taken back while it is busy is taken together.
type recalls struct {
	access *Access
	wake   chan struct{}
	count  atomic.Uint64 // calls of add

	mu      sync.Mutex // guards what follows
	users   map[status.UserID]struct{}
	anybody bool // a token of somebody's
}

func newRecalls(a *Access) *recalls {
	return &recalls{access: a, wake: make(chan struct{}, 1), users: map[status.UserID]struct{}{}}
}

// Recall tells that the user is blocked, or tokens of the user count no more; "" is for a
// token of which nobody knows whose it is. It does not wait: within a second, the
// browsers that it concerns are closed with the reason. Who is about to log in is
// concerned as well.
func (a *Access) Recall(user status.UserID) { a.recalls.add(user) }

func (r *recalls) add(user status.UserID) {
	r.count.Add(1)
	r.mu.Lock()
	if user == "" {
		r.anybody = true
	} else {
		r.users[user] = struct{}{}
	}
	r.mu.Unlock()
	pause.Wake(r.wake)
}

func (r *recalls) take() (users map[status.UserID]struct{}, anybody bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	users, anybody = r.users, r.anybody
	r.users, r.anybody = map[status.UserID]struct{}{}, false
	return users, anybody
}

// recallEvery is how far apart the looks at everybody's tokens are: who takes back one
// token after the other has them looked at together.
const recallEvery = 250 * time.Millisecond

// run looks again until stop.
func (r *recalls) run() {
	for {
		select {
		case <-r.access.tasks.Closing():
			return
		case <-r.wake:
		}
		users, anybody := r.take()
		for _, c := range r.access.holders() {
			g := c.Grant()
			if g == nil {
				continue // a login under way, which is looked at when it is there
			}
			if _, concerned := users[g.User]; concerned || anybody {
				c.recall()
			}
		}
		if anybody && !pause.For(r.access.tasks.Closing(), recallEvery) {
			return
		}
	}
}

// screened notes that the token was good at a moment when so much had been taken back.
func (c *Credential) screened(count uint64) {
	for {
		had := c.looked.Load()
		if had >= count || c.looked.CompareAndSwap(had, count) {
			return
		}
	}
}

// recall closes the browsers of the credential if its token has been taken back.
func (c *Credential) recall() {
	a := c.access
	count := a.recalls.count.Load()
	browsers := c.attached()
	if len(browsers) == 0 {
		return // who comes is screened
	}
	denial := a.blocked(c.Grant())
	if denial == nil && a.deps.Screen != nil {
		ctx, cancel := context.WithTimeout(a.tasks.Context(), a.opts.VerdictTimeout)
		defer cancel()
		_, denial = a.deps.Screen.Screen(ctx, browsers[0].Login().Token)
	}
	switch {
	case denial == nil:
		c.screened(count)
	case denial.Final:
		c.forget()
		why := clienterr.CloseDenied(denial.Reason)
		why.User = denial.User
		c.closeAll(why)
	default: // it cannot be told just now
		a.opts.Logger.Warn("cannot check a token against new revocations; closing its connections", "error", denial)
		c.forget()
		c.closeAll(clienterr.CloseAccessLost())
	}
}

// blocked is the denial of the grant's user, if that is blocked.
func (a *Access) blocked(g *session.Grant) *session.Denial {
	if a.deps.Blocked == nil || g == nil {
		return nil
	}
	return a.deps.Blocked(g.User)
}
