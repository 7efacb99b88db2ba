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
type revocationChecker struct {
	access     *Access
	wake       chan struct{}
	generation atomic.Uint64 // calls of add

	mu       sync.Mutex // guards what follows
	users    map[status.UserID]struct{}
	allUsers bool // a token of somebody's
}

func newRevocationChecker(a *Access) *revocationChecker {
	return &revocationChecker{access: a, wake: make(chan struct{}, 1), users: map[status.UserID]struct{}{}}
}

// Recall tells that the user is blocked, or tokens of the user count no more; "" is for a
// token of which nobody knows whose it is. It does not wait: within a second, the
// browsers that it concerns are closed with the reason. Who is about to log in is
// concerned as well.
func (a *Access) NotifyRevoked(user status.UserID) { a.revocations.add(user) }

func (r *revocationChecker) add(user status.UserID) {
	r.generation.Add(1)
	r.mu.Lock()
	if user == "" {
		r.allUsers = true
	} else {
		r.users[user] = struct{}{}
	}
	r.mu.Unlock()
	pause.Wake(r.wake)
}

func (r *revocationChecker) takePending() (users map[status.UserID]struct{}, allUsers bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	users, allUsers = r.users, r.allUsers
	r.users, r.allUsers = map[status.UserID]struct{}{}, false
	return users, allUsers
}

// recallEvery is how far apart the looks at everybody's tokens are: who takes back one
// token after the other has them looked at together.
const fullCheckInterval = 250 * time.Millisecond

// run looks again until stop.
func (r *revocationChecker) run() {
	for {
		select {
		case <-r.access.tasks.Closing():
			return
		case <-r.wake:
		}
		users, allUsers := r.takePending()
		for _, c := range r.access.allCredentials() {
			g := c.Grant()
			if g == nil {
				continue // a login under way, which is looked at when it is there
			}
			if _, affected := users[g.User]; affected || allUsers {
				c.closeIfRevoked()
			}
		}
		if allUsers && !pause.For(r.access.tasks.Closing(), fullCheckInterval) {
			return
		}
	}
}

// screened notes that the token was good at a moment when so much had been taken back.
func (c *Credential) markChecked(generation uint64) {
	for {
		previous := c.checkedGeneration.Load()
		if previous >= generation || c.checkedGeneration.CompareAndSwap(previous, generation) {
			return
		}
	}
}

// recall closes the browsers of the credential if its token has been taken back.
func (c *Credential) closeIfRevoked() {
	a := c.access
	generation := a.revocations.generation.Load()
	clients := c.attachedClients()
	if len(clients) == 0 {
		return // who comes is screened
	}
	denial := a.blockedDenial(c.Grant())
	if denial == nil && a.deps.Screener != nil {
		ctx, cancel := context.WithTimeout(a.tasks.Context(), a.opts.DecisionTimeout)
		defer cancel()
		_, denial = a.deps.Screener.Screen(ctx, clients[0].Login().Token)
	}
	switch {
	case denial == nil:
		c.markChecked(generation)
	case denial.Final:
		c.invalidate()
		reason := clienterr.CloseDenied(denial.Reason)
		reason.User = denial.User
		c.closeAll(reason)
	default: // it cannot be told just now
		a.opts.Logger.Warn("cannot check a token against new revocations; closing its connections", "error", denial)
		c.invalidate()
		c.closeAll(clienterr.CloseAccessLost())
	}
}

// blocked is the denial of the grant's user, if that is blocked.
func (a *Access) blockedDenial(g *session.Grant) *session.Denial {
	if a.deps.Blocked == nil || g == nil {
		return nil
	}
	return a.deps.Blocked(g.User)
}
