//go:build scenario

package scenario

import (
	"net/http"
	"slices"
	"time"
)

// It revokes one page's token, or all that the user has. The user later logs in with new ones.
var _ = operations.add("revoke", operation{weight: 2, run: func(a *actor) {
	u := a.user
	resume := a.suspend(u)
	a.mu.Lock()
	pages := slices.Clone(u.pages)
	a.mu.Unlock()
	revocation := object{"user": u.name, "before": time.Now()}
	if a.random.IntN(3) == 0 {
		pages = []*page{pick(a.random, pages)}
		revocation = object{"jti": pages[0].id}
	}
	a.log(u.name, "revoke %s", encode(revocation))
	if a.change(u.name, http.MethodPost, "/revocations", revocation) {
		for _, p := range pages {
			a.deny(denial{user: u.name, page: p, cause: "the revocation"})
		}
		a.probe(a.conversations...)
	}
	a.sleep(between(a.random, 2*time.Second, 4*time.Second)) // tokens of the same second are revoked too
	resume()
	a.reloadUser(nil)
}})
