//go:build scenario

package scenario

import (
	"net/http"
	"time"
)

var _ = operations.add("remove a member", operation{weight: 4, run: func(a *actor) {
	u := a.user
	c := a.useConversation(func(c *conversation) bool { return c.members[u] })
	if c == nil {
		return
	}
	a.log(u.name, "remove %s from %s", u.name, c.id)
	a.mu.Lock()
	c.members[u] = false
	if !a.plan.accessInToken {
		a.releaseLocked(u.pages, c.id)
	}
	a.mu.Unlock()
	if a.plan.accessInToken {
		a.renewTokens() // the other pages keep their access
	} else if a.change(u.name, http.MethodDelete, "/conversations/"+c.id+"/members/"+u.name, nil) {
		a.deny(denial{user: u.name, conversation: c.id, cause: "the removal"})
		a.probe(c)
	}
	a.sleep(time.Second) // the pages stay open
}})
