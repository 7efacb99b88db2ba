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
type Turns[K comparable] struct {
	bounds Bounds

	mu      sync.Mutex // guards what follows
	users   map[K]*line[K]
	next    *list.List // of *line: those who wait and may have a place
	placed  int        // that are taken
	entered int
}

// Bounds are how many there may be.
type Bounds struct {
	Places, UserPlaces   int // at once: of all together, of one user
	Entered, UserEntered int // those that wait included
}

// line is one user.
type line[K comparable] struct {
	user    K
	entered int
	placed  int           // places that the user has, or still rests from
	waiting []*waiter[K]  // the oldest first
	at      *list.Element // in Turns.next; nil when not
}

// waiter is who waits for a place.
type waiter[K comparable] struct {
	line    *line[K]
	granted func() // called once there is a place; must not block
	given   bool
}

// New makes turns in which nobody is.
func New[K comparable](b Bounds) *Turns[K] {
	return &Turns[K]{bounds: b, users: map[K]*line[K]{}, next: list.New()}
}

// Bounds are those of New.
func (t *Turns[K]) Bounds() Bounds { return t.bounds }

// TooMany says of what there is one too many.
type TooMany int

// Enter's answers.
const (
	Fits   TooMany = iota // nothing: it is in
	OfUser                // of the user's
	OfAll                 // of all together
)

// Enter counts one in, unless it is one too many. Who has entered leaves.
func (t *Turns[K]) Enter(u K) TooMany {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.users[u]
	switch {
	case l != nil && l.entered >= t.bounds.UserEntered:
		return OfUser
	case t.entered >= t.bounds.Entered:
		return OfAll
	case l == nil:
		l = &line[K]{user: u}
		t.users[u] = l
	}
	l.entered++
	t.entered++
	return Fits
}

// Leave counts out who has entered.
func (t *Turns[K]) Leave(u K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.users[u]
	l.entered--
	t.entered--
	t.forgetLocked(l)
}

// forgetLocked forgets a user of whom there is nothing; mu is held.
func (t *Turns[K]) forgetLocked(l *line[K]) {
	if l.entered == 0 && l.placed == 0 && len(l.waiting) == 0 {
		delete(t.users, l.user)
	}
}

// Await calls granted, perhaps at once, when it is the turn of the user, who has entered,
// and there is a place. Give that back with End. abandon takes it back; it is false when
// there is a place already.
func (t *Turns[K]) Await(u K, granted func()) (abandon func() bool) {
	t.mu.Lock()
	l := t.users[u]
	w := &waiter[K]{line: l, granted: granted}
	l.waiting = append(l.waiting, w)
	t.lineUpLocked(l)
	given := t.giveLocked()
	t.mu.Unlock()
	tell(given)
	return func() bool { return t.abandon(w) }
}

// ErrNotNow is what Begin returns when the channel was closed.
var ErrNotNow = errors.New("the queue slot is no longer available")

// Begin waits for a place until ctx ends, or the channel never is closed. Give it back
// with End.
func (t *Turns[K]) Begin(ctx context.Context, u K, never <-chan struct{}) error {
	place := make(chan struct{})
	abandon := t.Await(u, func() { close(place) })
	var err error
	select {
	case <-place:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-never:
		err = ErrNotNow
	}
	if !abandon() {
		t.End(u, 0) // it came at the same moment
	}
	return err
}

func (t *Turns[K]) abandon(w *waiter[K]) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w.given {
		return false
	}
	l := w.line
	l.waiting = slices.DeleteFunc(l.waiting, func(other *waiter[K]) bool { return other == w })
	t.lineUpLocked(l)
	t.forgetLocked(l)
	return true
}

// End gives a place back. It is others' at once, and the user's own again after the
// rest.
func (t *Turns[K]) End(u K, rest time.Duration) {
	t.mu.Lock()
	t.placed--
	if rest <= 0 {
		t.restedLocked(u)
	}
	given := t.giveLocked()
	t.mu.Unlock()
	tell(given)
	if rest > 0 {
		time.AfterFunc(rest, func() { t.rested(u) })
	}
}

func (t *Turns[K]) rested(u K) {
	t.mu.Lock()
	t.restedLocked(u)
	given := t.giveLocked()
	t.mu.Unlock()
	tell(given)
}

func (t *Turns[K]) restedLocked(u K) {
	l := t.users[u]
	l.placed--
	t.lineUpLocked(l)
	t.forgetLocked(l)
}

// lineUpLocked has the user stand in next if, and only if, it belongs there; mu is held.
func (t *Turns[K]) lineUpLocked(l *line[K]) {
	switch belongs := len(l.waiting) > 0 && l.placed < t.bounds.UserPlaces; {
	case belongs && l.at == nil:
		l.at = t.next.PushBack(l)
	case !belongs && l.at != nil:
		t.next.Remove(l.at)
		l.at = nil
	}
}

// giveLocked gives the free places to who is next, and returns who has one now; mu is
// held.
func (t *Turns[K]) giveLocked() (given []*waiter[K]) {
	for t.placed < t.bounds.Places && t.next.Len() > 0 {
		l := t.next.Front().Value.(*line[K])
		t.next.Remove(l.at)
		l.at = nil
		w := l.waiting[0]
		l.waiting[0] = nil
		l.waiting = l.waiting[1:]
		w.given = true
		l.placed++
		t.placed++
		t.lineUpLocked(l) // behind the others
		given = append(given, w)
	}
	return given
}

func tell[K comparable](given []*waiter[K]) {
	for _, w := range given {
		w.granted()
	}
}
