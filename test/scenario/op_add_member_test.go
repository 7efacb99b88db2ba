//go:build scenario

package scenario

import "net/http"

var _ = operations.add("add a member", operation{weight: 4, run: func(a *actor) {
	u := a.user
	c := a.useConversation(func(c *conversation) bool { return !c.members[u] })
	if c == nil {
		return
	}
	a.log(u.name, "add %s to %s", u.name, c.id)
	a.mu.Lock()
	a.allowLocked(denial{user: u.name, conversation: c.id})
	a.mu.Unlock()
	if !a.plan.accessInToken && !a.change(u.name, http.MethodPut, "/conversations/"+c.id+"/members/"+u.name, nil) {
		return
	}
	a.mu.Lock()
	c.members[u] = true
	u.granted = a.now()
	a.mu.Unlock()
	a.reloadUser(c)
}})
