//go:build scenario

package scenario

import (
	"net/http"
	"time"
)

// The blocked user keeps the open pages, and logs in again in every tab.
var _ = operations.add("block", operation{weight: 2, run: func(a *actor) {
	u := a.user
	path := "/users/" + u.name + "/block"
	resume := a.suspend(u)
	if a.change(u.name, http.MethodPut, path, nil) {
		a.deny(denial{user: u.name, cause: "the block"})
		a.probe(a.conversations...)
	}
	a.sleep(between(a.random, time.Second, 3*time.Second))
	a.log(u.name, "%s logs in again", u.name)
	a.mu.Lock()
	for _, tab := range u.tabs {
		a.openLocked(a.random, u, tab, a.chooseConversationsLocked(a.random, u, nil))
	}
	a.mu.Unlock()
	a.sleep(between(a.random, 2*time.Second, 5*time.Second))

	a.resolveDoubt()
	a.mu.Lock()
	a.allowLocked(denial{user: u.name})
	a.mu.Unlock()
	a.change(u.name, http.MethodDelete, path, nil)
	resume()
	a.reloadUser(nil)
}})
