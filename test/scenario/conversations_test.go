//go:build scenario

package scenario

import (
	"context"
	"fmt"
	"net/http"
	"sync"
)

// conversation is an id, which has one generation after another.
type conversation struct {
	id        string
	permanent bool // it is never deleted
	// inUse is locked by a deletion. Operations that need the conversation hold its read lock.
	inUse sync.RWMutex

	// world.mu guards these.
	current    *generation
	members    map[*user]bool // those who certainly are, with the owner
	publishing context.Context
	stop       context.CancelFunc // ends publishing
	publishers sync.WaitGroup
}

func (w *world) createConversations() {
	for i := range 4 {
		c := &conversation{id: fmt.Sprint("c", i+1), permanent: i < 2}
		w.conversations = append(w.conversations, c)
	}
	for i, c := range w.conversations {
		a := w.newActor("conversation", i)
		a.denyAll(c, "never being a member", always)
		a.create(c, shuffled(a.random, w.users)[:3])
		a.publishBatch(c, 300)
	}
}

// denyAll notes that no user is a member. With access in the token, the tokens decide instead.
func (w *world) denyAll(c *conversation, cause string, from moment) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.plan.accessInToken {
		for _, u := range w.users {
			w.denyLocked(denial{user: u.name, conversation: c.id, cause: cause}, from)
		}
	}
}

// create begins a generation, and starts its publishers.
func (a *actor) create(c *conversation, members []*user) {
	var names []string
	a.mu.Lock()
	for _, u := range members {
		names = append(names, u.name)
		a.allowLocked(denial{user: u.name, conversation: c.id})
	}
	a.mu.Unlock()
	a.log(c.id, "create %s for %v", c.id, names)
	if !a.plan.accessInToken {
		a.change(c.id, http.MethodPut, "/conversations/"+c.id, object{"owner": a.owner.name, "members": names})
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if c.current != nil {
		c.current.deleted = min(c.current.deleted, a.now())
	}
	c.current = &generation{id: c.id, created: a.now(), deleted: never}
	c.members = map[*user]bool{a.owner: true}
	for _, u := range members {
		c.members[u] = true
		u.granted = a.now()
	}
	c.publishing, c.stop = context.WithCancel(a.ctx)
	a.startPublishersLocked(c)
}
