//go:build scenario

package scenario

import (
	"context"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"
)

// operation is something that a user, an application or an operator does. It may do nothing if
// it finds no suitable conversation.
type operation struct {
	weight int // how often it is chosen, relative to the others
	run    func(a *actor)
}

var operations = registry[operation]{}

// actor performs a few operations in a row, without a pause, on one user. Several actors work at
// the same time.
type actor struct {
	*world
	random *rand.Rand
	user   *user
	// inDoubt means that a request may still take effect. Nothing may then undo it until the
	// fault is over.
	inDoubt bool
	unlocks []func()
}

func (w *world) newActor(purpose string, index int) *actor {
	return &actor{world: w, random: w.plan.random(purpose, index)}
}

// operate starts actors until ctx ends, and waits for them.
func (w *world) operate(ctx context.Context) {
	var weighted []string
	for _, name := range operations.names() {
		weighted = append(weighted, slices.Repeat([]string{name}, operations[name].weight)...)
	}
	var actors sync.WaitGroup
	defer actors.Wait()
	for i := 0; ; i++ {
		a := w.newActor("actor", i)
		if !sleep(ctx, between(a.random, 500*time.Millisecond, 2*time.Second)) {
			return
		}
		var names []string
		for range 1 + a.random.IntN(3) {
			names = append(names, pick(a.random, weighted))
		}
		for _, u := range shuffled(a.random, w.users) {
			if u.busy.TryLock() {
				a.user = u
				actors.Go(func() { a.perform(ctx, names) })
				break
			}
		}
	}
}

func (a *actor) perform(ctx context.Context, names []string) {
	defer a.user.busy.Unlock()
	for _, name := range names {
		if ctx.Err() != nil {
			return
		}
		a.mu.Lock()
		a.operationCounts[name]++
		a.mu.Unlock()
		operations[name].run(a)
		a.resolveDoubt()
		for _, unlock := range a.unlocks {
			unlock()
		}
		a.unlocks = nil
	}
}

// useConversation returns a random conversation that suits, or nil. Nobody deletes it until the
// operation ends. suits is called with world.mu held.
func (a *actor) useConversation(suits func(*conversation) bool) *conversation {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range shuffled(a.random, a.conversations) {
		if suits(c) && c.inUse.TryRLock() {
			a.unlocks = append(a.unlocks, c.inUse.RUnlock)
			return c
		}
	}
	return nil
}

func anyConversation(*conversation) bool { return true }

// inBackground lets the rest of an operation run without its user, and with its conversation.
func (a *actor) inBackground(rest func(a *actor)) {
	other := &actor{world: a.world, random: rand.New(rand.NewPCG(a.random.Uint64(), 0))}
	unlocks := a.unlocks
	a.unlocks = nil
	a.backgroundOperations.Go(func() {
		rest(other)
		other.resolveDoubt()
		for _, unlock := range unlocks {
			unlock()
		}
	})
}

// change sends an admin request to random nodes, whatever their state, until it has taken effect.
// It reports whether a reply has confirmed it. A repeated DELETE may only find that nothing is left.
func (a *actor) change(about, method, path string, body any) (confirmed bool) {
	mayBeApplied := false
	var n *node
	isQueued := false
	for deadline := a.now() + operationLimit; a.now() < deadline; {
		if !isQueued || a.isVictim(n) {
			n = pick(a.random, a.nodes)
		}
		wasVictim := a.isVictim(n)
		code, reply, err := request(a.ctx, method, "http://"+n.adminAddress()+"/v1/admin"+path, a.operatorToken, body)
		isQueued = os.IsTimeout(err) // a node handles such requests in order, so only its next reply shows that this one is over
		if err == nil && code < http.StatusMultipleChoices {
			a.log(about, "%s %s through %s: confirmed", method, path, n)
			return true
		}
		if err != nil {
			reply = []byte(err.Error())
		}
		a.log(about, "%s %s through %s: %d %s", method, path, n, code, reply)
		if method == http.MethodDelete && code == http.StatusNotFound && mayBeApplied {
			return false
		}
		mayBeApplied = mayBeApplied || !isPermanent(code)
		a.inDoubt = a.inDoubt || err != nil || wasVictim || a.isVictim(n)
		if !a.sleep(time.Second) {
			return false
		}
	}
	a.violate(ruleRecovery, about, "%s %s has failed for %v", method, path, operationLimit)
	return false
}

// resolveDoubt waits until no request of this actor can take effect any more.
func (a *actor) resolveDoubt() {
	for a.inDoubt && slices.ContainsFunc(a.nodes, a.isVictim) && a.sleep(100*time.Millisecond) {
	}
	a.inDoubt = false
}

// probe publishes through every node at once, to conversations to which access has just ended.
func (a *actor) probe(conversations ...*conversation) {
	for _, c := range conversations {
		for _, n := range a.nodes {
			a.publishThrough(a.random, n, c)
		}
	}
}
