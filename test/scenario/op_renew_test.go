//go:build scenario

package scenario

import (
	"context"
	"slices"
	"sync"
	"time"
)

var _ = operations.add("renew", operation{weight: 1, run: (*actor).renewTokens})

// renewTokens gives the user's pages a token with the present access, without a new login.
func (a *actor) renewTokens() {
	a.mu.Lock()
	pages := slices.Clone(a.user.pages)
	a.mu.Unlock()
	var renewing sync.WaitGroup
	for i, p := range pages {
		if p.kind.renews {
			each := a.newActor("renew "+p.id, i)
			renewing.Go(func() { each.renewToken(a.user, p) })
		}
	}
	renewing.Wait()
}

func (a *actor) renewToken(u *user, p *page) {
	var unlisted []*conversation
	a.mu.Lock()
	token := a.tokenLocked(u, p.id)
	for _, c := range a.conversations {
		switch {
		case !a.plan.accessInToken:
		case c.members[u]:
			a.allowLocked(denial{user: u.name, page: p, conversation: c.id})
		default:
			unlisted = append(unlisted, c)
			a.releaseLocked([]*page{p}, c.id)
		}
	}
	a.mu.Unlock()

	ctx, cancel := context.WithTimeout(a.ctx, 5*time.Second)
	defer cancel()
	if err := a.javaScript.call(ctx, "pages", "renew", object{"name": p.id, "token": token}, nil, nil); err != nil {
		a.log(u.name, "renew the token of %s: %v", p.name, err)
		return
	}
	for _, c := range unlisted {
		a.deny(denial{user: u.name, page: p, conversation: c.id, cause: "the renewal"})
		if slices.ContainsFunc(p.watches, func(w *watch) bool { return w.generation.id == c.id }) {
			a.probe(c)
		}
	}
	a.log(u.name, "renew the token of %s: confirmed", p.name)
}
