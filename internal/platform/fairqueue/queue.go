// Package fairqueue assigns a limited number of slots to users in round-robin order, so that
// one user's backlog does not delay the others. The caller defines what a user is.
//
//	Enter ──▶ Acquire: waits in the user's queue ──▶ holds a slot ──▶ Release ──▶ Leave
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

// Queue is a pool of slots and the requests waiting for them. It is safe for concurrent use.
type Queue[K comparable] struct {
	limits  Limits
	isCrowd func(K) bool

	mu      sync.Mutex // guards the fields below
	users   map[K]*userQueue[K]
	ready   *list.List // of *userQueue: users who are waiting and below their slot limit
	active  int        // slots in use
	entered int
}

// Limits holds the limits of a Queue.
type Limits struct {
	Slots, SlotsPerUser       int // concurrent slots, in total and per user
	Requests, RequestsPerUser int // admitted requests, including waiting ones
}

// userQueue is the state of one user.
type userQueue[K comparable] struct {
	user      K
	entered   int
	active    int           // slots held or in cooldown
	waiting   []*waiter[K]  // oldest first
	readyElem *list.Element // element in Queue.ready, or nil
}

// waiter is a request that is waiting for a slot.
type waiter[K comparable] struct {
	queue     *userQueue[K]
	onGranted func() // called when a slot is assigned; must not block
	granted   bool
}

// New returns an empty Queue.
func New[K comparable](b Limits) *Queue[K] { return NewWithCrowds(b, func(K) bool { return false }) }

// NewWithCrowds is like New, where some users stand for many people. Such a user gets no more turns, but
// may exceed Limits.RequestsPerUser while the queue is less than half full.
func NewWithCrowds[K comparable](b Limits, isCrowd func(K) bool) *Queue[K] {
	return &Queue[K]{limits: b, isCrowd: isCrowd, users: map[K]*userQueue[K]{}, ready: list.New()}
}

// Limits returns the limits passed to New.
func (t *Queue[K]) Limits() Limits { return t.limits }

// Admission is the result of Enter.
type Admission int

// Results of Enter.
const (
	Admitted          Admission = iota
	UserLimitReached            // Limits.RequestsPerUser
	TotalLimitReached           // Limits.Requests
)

// Enter admits a request unless a limit is reached. Every admitted request must call Leave.
func (t *Queue[K]) Enter(u K) Admission {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.users[u]
	isExempt := t.isCrowd(u) && t.entered < t.limits.Requests/2
	switch {
	case l != nil && l.entered >= t.limits.RequestsPerUser && !isExempt:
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

// Leave ends a request that Enter admitted.
func (t *Queue[K]) Leave(u K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.users[u]
	l.entered--
	t.entered--
	t.removeIfIdleLocked(l)
}

// removeIfIdleLocked removes a user who has no requests or slots. t.mu must be held.
func (t *Queue[K]) removeIfIdleLocked(l *userQueue[K]) {
	if l.entered == 0 && l.active == 0 && len(l.waiting) == 0 {
		delete(t.users, l.user)
	}
}

// AcquireFunc queues an admitted request and calls onGranted, possibly immediately, when it
// gets a slot. Return the slot with Release. abandon cancels the wait; it returns false if a
// slot has already been assigned.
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

// ErrAborted is returned by Acquire if its abort channel is closed.
var ErrAborted = errors.New("the queue slot is no longer available")

// Acquire waits for a slot until ctx is done or abort is closed. Return the slot with Release.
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
		t.Release(u, 0) // a slot was assigned concurrently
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

// Release returns a slot. Other users can take it immediately, but it counts against this
// user's limit until the cooldown has passed.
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

// updateReadyLocked keeps the user in the ready list exactly while it is waiting and below its
// slot limit. t.mu must be held.
func (t *Queue[K]) updateReadyLocked(l *userQueue[K]) {
	switch ready := len(l.waiting) > 0 && l.active < t.limits.SlotsPerUser; {
	case ready && l.readyElem == nil:
		l.readyElem = t.ready.PushBack(l)
	case !ready && l.readyElem != nil:
		t.ready.Remove(l.readyElem)
		l.readyElem = nil
	}
}

// assignSlotsLocked assigns free slots to the next waiters and returns those waiters. t.mu must
// be held.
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
		t.updateReadyLocked(l) // moves the user to the back
		assigned = append(assigned, w)
	}
	return assigned
}

func notify[K comparable](assigned []*waiter[K]) {
	for _, w := range assigned {
		w.onGranted()
	}
}
