package access

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// reviews looks again at the grants that cover a conversation whose access has
// changed. Changes that come while it is busy with a conversation are taken together;
// a conversation about which the directory is slow holds up no other.
type reviews struct {
	access  *Access
	wake    chan struct{}
	slots   chan struct{} // holds a value for each regrant under way
	changes atomic.Uint64 // counts what Access.Changes counts

	spellings spellings

	mu      sync.Mutex // guards what follows
	pending map[status.ConversationID]struct{}
	busy    map[status.ConversationID]struct{} // that are looked at now
	open    map[status.ConversationID]struct{} // about which the directory has not answered
	backoff pause.Backoff                      // until those are looked at again
}

func newReviews(a *Access) *reviews {
	return &reviews{
		access:  a,
		wake:    make(chan struct{}, 1),
		slots:   make(chan struct{}, reviewsAtOnce),
		pending: map[status.ConversationID]struct{}{},
		busy:    map[status.ConversationID]struct{}{},
		open:    map[status.ConversationID]struct{}{},
		backoff: pause.Backoff{First: leastPause, Max: mostPause},
	}
}

// Changed tells that the owner or the members of a conversation have changed, or that it
// is gone. It does not wait: within a second, the grants of those who lost access are
// replaced.
func (a *Access) Changed(c status.ConversationID) {
	a.reviews.spellings.note(&a.reviews.spellings.conversations, string(c))
	a.reviews.add(c)
}

// ChangedOf is Changed for all conversations of one user, as far as that user goes.
func (a *Access) ChangedOf(u status.UserID) {
	a.reviews.changes.Add(1)
	a.reviews.spellings.note(&a.reviews.spellings.users, string(u))
	a.reviews.awake()
	for _, c := range a.holders() {
		if g := c.Grant(); g != nil && g.User == u {
			c.reviewSoon(g.Conversations)
		}
	}
}

// ChangedAll is Changed for every conversation that a grant covers.
func (a *Access) ChangedAll() {
	a.reviews.changes.Add(1)
	for _, c := range a.holders() {
		if g := c.Grant(); g != nil {
			a.reviews.add(g.Conversations...)
		}
	}
}

// Changes counts the calls of Changed, ChangedOf and ChangedAll, or more.
func (a *Access) Changes() uint64 { return a.reviews.changes.Load() }

func (r *reviews) add(changed ...status.ConversationID) {
	r.changes.Add(1)
	r.mu.Lock()
	for _, c := range changed {
		r.pending[c] = struct{}{}
	}
	r.mu.Unlock()
	r.awake()
}

func (r *reviews) awake() {
	pause.Wake(r.wake)
}

// take returns what is to be looked at now, and says that it is: nothing that is
// looked at already, and no more than lookedAtOnce in all.
func (r *reviews) take() (taken []status.ConversationID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.pending {
		if len(r.busy) == lookedAtOnce {
			break
		}
		if _, busy := r.busy[id]; !busy {
			delete(r.pending, id)
			r.busy[id] = struct{}{}
			taken = append(taken, id)
		}
	}
	return taken
}

// looked tells that the conversation has been looked at.
func (r *reviews) looked(id status.ConversationID) {
	r.mu.Lock()
	delete(r.busy, id)
	more := len(r.pending) > 0
	r.mu.Unlock()
	if more {
		r.awake()
	}
}

// While the directory does not answer, it is asked again after a pause that doubles. What
// is open goes on, until the grants end: nobody knows that access was lost.
const (
	leastPause = time.Second
	mostPause  = 15 * time.Second
)

// again has the conversations looked at once more, as there was no answer.
func (r *reviews) again(unanswered []status.ConversationID) {
	if len(unanswered) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.open) == 0 {
		time.AfterFunc(r.backoff.Next(), r.askAgain)
	}
	for _, id := range unanswered {
		r.open[id] = struct{}{}
	}
}

func (r *reviews) askAgain() {
	r.mu.Lock()
	maps.Copy(r.pending, r.open)
	clear(r.open)
	r.mu.Unlock()
	r.awake()
}

// answered tells that the directory answers.
func (r *reviews) answered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backoff.Reset()
}

// lookedAtOnce bounds the conversations that are looked at, asksAtOnce what the
// directory is asked about each at a time.
const (
	lookedAtOnce = 64
	asksAtOnce   = 8
)

// reviewsAtOnce bounds the regrants that reviews have under way.
const reviewsAtOnce = 16

// reviewEvery is how far apart the regrants are that reviews ask for on behalf of
// one login, whatever changes: a user whose access changes all the time costs no
// more, and is late by no more than this.
const reviewEvery = 250 * time.Millisecond

// run reviews until stop.
func (r *reviews) run() {
	for {
		select {
		case <-r.access.tasks.Closing():
			return
		case <-r.wake:
		}
		for _, id := range r.take() {
			r.access.tasks.Go(func() { // ends when the directory has answered, or with stop
				defer r.looked(id)
				r.look(id)
			})
		}
		r.reviewSpellings()
	}
}

// look asks who may still see the conversation, of those whose grant covers it.
func (r *reviews) look(id status.ConversationID) {
	var covering []*Credential
	for _, c := range r.access.holders() {
		if g := c.Grant(); g != nil && g.Covers(id) {
			covering = append(covering, c)
		}
	}
	if len(covering) == 0 {
		return
	}
	var asks sync.WaitGroup
	defer asks.Wait()
	asks.Go(func() {
		all, err := r.access.deps.Directory.Categories(r.access.tasks.Context(), id)
		if errors.Is(err, directory.ErrUnavailable) {
			r.again([]status.ConversationID{id})
			return
		}
		for _, c := range covering {
			c.resize(id, names(all, err))
		}
	})
	slots := make(chan struct{}, asksAtOnce)
	for _, c := range covering {
		slots <- struct{}{}
		asks.Go(func() {
			defer func() { <-slots }()
			ids := []status.ConversationID{id}
			lost, unanswered := c.lost(ids)
			if lost {
				c.reviewSoon(ids)
			}
			if len(unanswered) > 0 && !r.access.dropIfIdle(c) {
				r.again(unanswered)
			}
		})
	}
}

// reviewSoon reviews the conversations at once, or when the last review of the
// credential is reviewEvery ago; what comes until then is reviewed together.
func (c *Credential) reviewSoon(ids []status.ConversationID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	scheduled := len(c.due) > 0
	for _, id := range ids {
		if c.due == nil {
			c.due = map[status.ConversationID]struct{}{}
		}
		c.due[id] = struct{}{}
	}
	if scheduled || len(c.due) == 0 {
		return
	}
	wait := max(0, reviewEvery-time.Since(c.reviewed))
	c.access.tasks.Go(func() { c.reviewDue(wait) }) // ends with the review, or with stop
}

// reviewDue waits, and reviews what is due then.
func (c *Credential) reviewDue(wait time.Duration) {
	r := c.access.reviews
	if !pause.For(r.access.tasks.Closing(), wait) {
		return
	}
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-r.access.tasks.Closing():
		return
	}
	c.mu.Lock()
	ids := slices.Collect(maps.Keys(c.due))
	c.due, c.reviewed = nil, time.Now()
	c.mu.Unlock()
	c.review(ids)
}

// resize tells the browsers which categories a conversation has now.
func (c *Credential) resize(id status.ConversationID, covered []string) {
	for _, b := range c.attached() {
		b.Resize(id, covered)
	}
}

// review takes from the grant what its user has lost of the conversations, and asks for
// another one. If there is none just now, what is left goes on.
func (c *Credential) review(covered []status.ConversationID) {
	lost, unanswered := c.lost(covered)
	if !lost && len(unanswered) == 0 || c.access.dropIfIdle(c) {
		return
	}
	c.access.reviews.again(unanswered)
	if !lost {
		return
	}
	err := c.regrant()
	var denial *session.Denial
	switch {
	case err == nil:
	case errors.Is(err, errNoBrowser):
		c.takeBack() // a login under way asks again
	case errors.As(err, &denial) && denial.Final:
		c.closeAll(clienterr.CloseDenied(denial.Reason))
	default:
		c.access.opts.Logger.Warn("cannot renew a grant after access was revoked; clients keep the remaining permissions of the old grant", "error", err)
	}
}

// takeBack forgets the grant, unless a browser holds it already.
func (c *Credential) takeBack() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.browsers) == 0 {
		c.forgetLocked()
	}
}

// lost is true when the user may not see one of the conversations any more: the grant is
// without it then, whoever else does not answer. About those that are unanswered nobody
// can tell just now.
func (c *Credential) lost(covered []status.ConversationID) (lost bool, unanswered []status.ConversationID) {
	ctx, cancel := context.WithTimeout(c.access.tasks.Context(), c.access.opts.VerdictTimeout)
	defer cancel()
	g := c.Grant()
	if g == nil {
		return false, nil // nothing is held
	}
	var gone []status.ConversationID
	for _, id := range covered {
		admitted, err := c.access.deps.Directory.Admits(ctx, id, g.User)
		if err != nil {
			unanswered = append(unanswered, id)
			continue
		}
		c.access.reviews.answered()
		lost = lost || !admitted
		if !admitted && g.Covers(id) {
			gone = append(gone, id)
		}
	}
	if len(gone) > 0 && !c.withdraw(g, gone) {
		c.reviewSoon(gone) // there is another grant by now
	}
	return lost, unanswered
}

// withdraw takes the conversations from the grant g, for every browser that shares it. It
// is false when g is not in force any more.
func (c *Credential) withdraw(g *session.Grant, lost []status.ConversationID) bool {
	c.mu.Lock()
	if c.grant != g {
		c.mu.Unlock()
		return false
	}
	c.replaceLocked(g.Without(lost))
	c.armRenewalLocked()
	c.mu.Unlock()
	for _, b := range c.attached() {
		b.TakeGrant()
	}
	return true
}
