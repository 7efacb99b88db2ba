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

// revocationChecker rechecks the tokens of connected clients after a revocation. Revocations
// that arrive during a check are batched into the next one.
type revocationChecker struct {
	access     *Access
	wake       chan struct{}
	generation atomic.Uint64 // incremented by add
	checked    atomic.Uint64 // the generation that run has finished

	mu       sync.Mutex // guards the fields below
	users    map[status.UserID]struct{}
	allUsers bool // a token of an unknown user was revoked
}

func newRevocationChecker(a *Access) *revocationChecker {
	return &revocationChecker{access: a, wake: make(chan struct{}, 1), users: map[status.UserID]struct{}{}}
}

// NotifyRevoked reports that the user was blocked or that some of the user's tokens were
// revoked. Pass "" if the token's user is unknown. It does not block. Affected clients,
// including those still logging in, are closed with the reason within a second.
func (a *Access) NotifyRevoked(user status.UserID) { a.revocations.add(user) }

func (r *revocationChecker) add(user status.UserID) {
	r.mu.Lock()
	r.generation.Add(1)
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
	users = r.users
	allUsers = r.allUsers
	r.users = map[status.UserID]struct{}{}
	r.allUsers = false
	return users, allUsers
}

// After a check of all tokens, run pauses for a multiple of its duration, so that a series of
// revocations is handled in batches.
const (
	fullCheckPauseFactor = 4
	maxFullCheckPause    = 250 * time.Millisecond
)

// run processes revocations until stop is called.
func (r *revocationChecker) run() {
	for {
		select {
		case <-r.access.tasks.Closing():
			return
		case <-r.wake:
		}
		startedAt := time.Now()
		generation := r.generation.Load()
		users, allUsers := r.takePending()
		for _, c := range r.access.allCredentials() {
			g := c.Grant()
			if g == nil {
				continue // login in progress; Attach checks it
			}
			if _, affected := users[g.User]; affected || allUsers {
				c.closeIfRevoked()
			}
		}
		r.checked.Store(generation)
		delay := min(fullCheckPauseFactor*time.Since(startedAt), maxFullCheckPause)
		if allUsers && !pause.For(r.access.tasks.Closing(), delay) {
			return
		}
	}
}

// markChecked records that the token was valid at the given revocation generation.
func (c *Credential) markChecked(generation uint64) {
	for {
		previous := c.checkedGeneration.Load()
		if previous >= generation || c.checkedGeneration.CompareAndSwap(previous, generation) {
			return
		}
	}
}

// closeIfRevoked closes the credential's clients if its token is revoked or its user is
// blocked.
func (c *Credential) closeIfRevoked() {
	a := c.access
	generation := a.revocations.generation.Load()
	client, login := c.anyLogin()
	if client == nil {
		return // new clients are checked at login
	}
	denial := a.blockedDenial(c.Grant())
	if denial == nil && a.deps.Screener != nil {
		ctx, cancel := context.WithTimeout(a.tasks.Context(), a.opts.DecisionTimeout)
		defer cancel()
		_, denial = a.deps.Screener.Screen(ctx, login.Token)
	}
	switch {
	case denial == nil:
		c.markChecked(generation)
	case denial.Final:
		c.invalidate()
		reason := clienterr.CloseDenied(denial.Reason)
		reason.User = denial.User
		c.closeAll(reason)
	default: // transient failure
		a.opts.Logger.Warn("cannot check a token against new revocations; closing its connections", "error", denial)
		c.invalidate()
		c.closeAll(clienterr.CloseAccessLost())
	}
}

// blockedDenial returns a denial if the grant's user is blocked, and nil otherwise.
func (a *Access) blockedDenial(g *session.Grant) *session.Denial {
	if a.deps.Blocked == nil || g == nil {
		return nil
	}
	return a.deps.Blocked(g.User)
}
