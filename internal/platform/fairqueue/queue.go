// Package fairqueue assigns a limited number of slots to users in round-robin order, so that
// one user's backlog does not delay the others. The caller defines what a user is.
//
//	Enter ──▶ waits in the user's queue ──▶ holds a slot ──▶ End ──▶ Leave
//
// Enter rejects a request when the per-user or the total limit is reached. A free slot goes to
// the oldest request of the next user.
package fairqueue

import (
	"container/list"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Turns are the places of one kind, and who waits for them. Safe for concurrent use.
type Queue[K comparable] struct {
	limits Limits

	mu      sync.Mutex // guards what follows
	users   map[K]*userQueue[K]
	ready   *list.List // of *line: those who wait and may have a place
	active  int        // that are taken
	entered int
}

// Bounds are how many there may be.
type Limits struct {
	Slots, SlotsPerUser       int // at once: of all together, of one user
	Requests, RequestsPerUser int // those that wait included
}

// line is one user.
type userQueue[K comparable] struct {
	user      K
	entered   int
	active    int           // places that the user has, or still rests from
	waiting   []*waiter[K]  // the oldest first
	readyElem *list.Element // in Turns.next; nil when not
}

// waiter is who waits for a place.
type waiter[K comparable] struct {
	queue     *userQueue[K]
	onGranted func() // called once there is a place; must not block
	granted   bool
}

// New makes turns in which nobody is.
func New[K comparable](b Limits) *Queue[K] {
	return &Queue[K]{limits: b, users: map[K]*userQueue[K]{}, ready: list.New()}
}

// Bounds are those of New.
func (t *Queue[K]) Limits() Limits { return t.limits }

// TooMany says of what there is one too many.
type Admission int

// Enter's answers.
const (
	Admitted          Admission = iota // nothing: it is in
	UserLimitReached                   // of the user's
	TotalLimitReached                  // of all together
)

// Enter counts one in, unless it is one too many. Who has entered leaves.
func (t *Queue[K]) Enter(u K) Admission {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.users[u]
	switch {
	case l != nil && l.entered >= t.limits.RequestsPerUser:
		return UserLimitReached
	case t.entered >= t.limits.Requests:
		return TotalLimitReached
	case l == nil:
		l = &userQueue[K]{user: u}
		t.users[u] = l
	}
	l.entered++
	t.entered++
	return Admitted
}

// Leave counts out who has entered.
func (t *Queue[K]) Leave(u K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.users[u]
	l.entered--
	t.entered--
	t.removeIfIdleLocked(l)
}

// forgetLocked forgets a user of whom there is nothing; mu is held.
func (t *Queue[K]) removeIfIdleLocked(l *userQueue[K]) {
	if l.entered == 0 && l.active == 0 && len(l.waiting) == 0 {
		delete(t.users, l.user)
	}
}

// Await calls granted, perhaps at once, when it is the turn of the user, who has entered,
// and there is a place. Give that back with End. abandon takes it back; it is false when
// there is a place already.
func (t *Queue[K]) AcquireFunc(u K, onGranted func()) (abandon func() bool) {
	t.mu.Lock()
	l := t.users[u]
	w := &waiter[K]{queue: l, onGranted: onGranted}
	l.waiting = append(l.waiting, w)
	t.updateReadyLocked(l)
	assigned := t.assignSlotsLocked()
	t.mu.Unlock()
	notify(assigned)
	return func() bool { return t.abandon(w) }
}

// ErrNotNow is what Begin returns when the channel was closed.
var ErrAborted = errors.New("the queue slot is no longer available")

// Begin waits for a place until ctx ends, or the channel never is closed. Give it back
// with End.
func (t *Queue[K]) Acquire(ctx context.Context, u K, abort <-chan struct{}) error {
	acquired := make(chan struct{})
	abandon := t.AcquireFunc(u, func() { close(acquired) })
	var err error
	select {
	case <-acquired:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-abort:
		err = ErrAborted
	}
	if !abandon() {
		t.Release(u, 0) // it came at the same moment
	}
	return err
}

func (t *Queue[K]) abandon(w *waiter[K]) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w.granted {
		return false
	}
	l := w.queue
	l.waiting = slices.DeleteFunc(l.waiting, func(other *waiter[K]) bool { return other == w })
	t.updateReadyLocked(l)
	t.removeIfIdleLocked(l)
	return true
}

// End gives a place back. It is others' at once, and the user's own again after the
// rest.
func (t *Queue[K]) Release(u K, cooldown time.Duration) {
	t.mu.Lock()
	t.active--
	if cooldown <= 0 {
		t.endCooldownLocked(u)
	}
	assigned := t.assignSlotsLocked()
	t.mu.Unlock()
	notify(assigned)
	if cooldown > 0 {
		time.AfterFunc(cooldown, func() { t.endCooldown(u) })
	}
}

func (t *Queue[K]) endCooldown(u K) {
	t.mu.Lock()
	t.endCooldownLocked(u)
	assigned := t.assignSlotsLocked()
	t.mu.Unlock()
	notify(assigned)
}

func (t *Queue[K]) endCooldownLocked(u K) {
	l := t.users[u]
	l.active--
	t.updateReadyLocked(l)
	t.removeIfIdleLocked(l)
}

// lineUpLocked has the user stand in next if, and only if, it belongs there; mu is held.
func (t *Queue[K]) updateReadyLocked(l *userQueue[K]) {
	switch ready := len(l.waiting) > 0 && l.active < t.limits.SlotsPerUser; {
	case ready && l.readyElem == nil:
		l.readyElem = t.ready.PushBack(l)
	case !ready && l.readyElem != nil:
		t.ready.Remove(l.readyElem)
		l.readyElem = nil
	}
}

// giveLocked gives the free places to who is next, and returns who has one now; mu is
// held.
func (t *Queue[K]) assignSlotsLocked() (assigned []*waiter[K]) {
	for t.active < t.limits.Slots && t.ready.Len() > 0 {
		l := t.ready.Front().Value.(*userQueue[K])
		t.ready.Remove(l.readyElem)
		l.readyElem = nil
		w := l.waiting[0]
		l.waiting[0] = nil
		l.waiting = l.waiting[1:]
		w.granted = true
		l.active++
		t.active++
		t.updateReadyLocked(l) // behind the others
		assigned = append(assigned, w)
	}
	return assigned
}

func notify[K comparable](assigned []*waiter[K]) {
	for _, w := range assigned {
		w.onGranted()
	}
}
