//go:build scenario

package scenario

import (
	"net/http"
	"time"
)

// It deletes a conversation, and creates one with the same id for other users.
var _ = operations.add("reuse an id", operation{weight: 2, run: func(a *actor) {
	for _, c := range shuffled(a.random, a.conversations) {
		if !c.permanent && c.inUse.TryLock() {
			a.unlocks = append(a.unlocks, c.inUse.Unlock)
			a.inBackground(func(a *actor) { a.reuseID(c) })
			return
		}
	}
}})

func (a *actor) reuseID(c *conversation) {
	// Plain NATS and HTTP publishers send no age, and the services' loops would begin new statuses.
	a.log(c.id, "stop the publishers of %s", c.id)
	a.stopPublishers(c)
	a.mu.Lock()
	clear(c.members)
	for _, u := range a.users {
		a.releaseLocked(u.pages, c.id)
	}
	a.mu.Unlock()
	if a.change(c.id, http.MethodDelete, "/conversations/"+c.id, nil) {
		a.mu.Lock()
		c.current.deleted = a.now()
		a.mu.Unlock()
		a.denyAll(c, "the deletion", a.now())
	}
	a.resolveDoubt()

	members := shuffled(a.random, a.users)[:2]
	a.create(c, members)
	a.probe(c)
	a.mu.Lock()
	for _, u := range members {
		a.openLocked(a.random, u, pick(a.random, u.tabs), []*conversation{c})
		a.openLocked(a.random, u, u.tabs[len(u.tabs)-1], []*conversation{c})
	}
	a.mu.Unlock()
	a.sleep(5 * time.Second) // the new conversation lasts for a while
}
