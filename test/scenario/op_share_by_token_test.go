//go:build scenario

package scenario

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// It follows the manual while one page stays open: the application shares a conversation by listing it,
// and removes the user by revoking their tokens. The page's other conversation must go on.
var _ = operations.add("share and remove by token", operation{weight: 3, run: func(a *actor) {
	if !a.plan.accessInToken {
		return
	}
	u := a.user
	own := a.useConversation(func(c *conversation) bool { return c.members[u] })
	shared := a.useConversation(func(c *conversation) bool { return !c.members[u] })
	if own == nil || shared == nil {
		return
	}
	p, ownWatch := a.openApplicationPage(own)
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.releaseLocked([]*page{p}, "")
		p.close()
	}()
	if !a.awaitStatus(ownWatch, own, "opened") {
		return
	}

	a.log(u.name, "share %s on %s", shared.id, p.name)
	a.mu.Lock()
	sharedWatch := a.watchLocked(p, shared)
	a.mu.Unlock()
	a.changeRoute("share", p, shared)
	if !a.awaitStatus(sharedWatch, shared, "was given a conversation") {
		return
	}

	a.log(u.name, "remove %s from %s", shared.id, p.name)
	a.mu.Lock()
	a.releaseLocked([]*page{p}, shared.id)
	others := slices.Clone(u.pages) // their tokens are fixed
	a.mu.Unlock()
	resume := a.suspend(u)
	a.changeRoute("remove", p, shared)
	if a.change(u.name, http.MethodPost, "/revocations", object{"user": u.name, "before": time.Now()}) {
		a.deny(denial{user: u.name, page: p, conversation: shared.id, cause: "the removal"})
		for _, other := range others {
			a.deny(denial{user: u.name, page: other, cause: "the revocation"})
		}
		a.probe(shared)
	}
	a.awaitStatus(ownWatch, own, "lost another conversation")
	a.sleep(time.Second) // tokens of the same second are revoked too
	resume()
	a.reloadUser(nil)
}})

// openApplicationPage opens a page behind the balancer that gets its tokens from a route. No other
// operation knows it.
func (a *actor) openApplicationPage(c *conversation) (*page, *watch) {
	a.mu.Lock()
	defer a.mu.Unlock()
	u := a.user
	link := u.tabs[len(u.tabs)-1].link
	a.pageCount++
	id := fmt.Sprint("page", a.pageCount)
	p := &page{id: id, name: fmt.Sprintf("%s (an application in %s)", id, link.name), user: u.name, link: link, opened: a.now()}
	p.kind = pageKind{exactlyOnce: true}
	watch := a.watchLocked(p, c)
	ctx, cancel := context.WithCancel(a.ctx)
	p.close = cancel
	options := object{"name": id, "address": link.Address(), "user": u.name, "secret": a.tokenSecret, "conversation": c.id}
	go func() { // ends with ctx
		report := func(r pageReport) { a.handleReport(u, p, r) }
		if err := a.javaScript.call(ctx, "application", "open", options, nil, report); ctx.Err() == nil {
			report(pageReport{Ended: fmt.Sprint("the page has ended: ", err)})
		}
	}()
	return p, watch
}

func (w *world) watchLocked(p *page, c *conversation) *watch {
	watch := &watch{page: p, generation: c.current, categories: categories, ready: never, released: never}
	p.watches = append(p.watches, watch)
	w.watches = append(w.watches, watch)
	return watch
}

func (a *actor) changeRoute(change string, p *page, c *conversation) {
	err := a.javaScript.call(a.ctx, "application", change, object{"name": p.id, "conversation": c.id}, nil, nil)
	if err != nil && a.ctx.Err() == nil {
		a.violate(ruleRecovery, p.user, "%s %s on %s: %v", change, c.id, p.name, err)
	}
}

// awaitStatus reports whether the page receives a status that is published from now on.
func (a *actor) awaitStatus(w *watch, c *conversation, event string) bool {
	from := a.now()
	hasArrived := func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return slices.ContainsFunc(w.arrivals, func(r arrival) bool { return r.status.sent >= from })
	}
	for a.now() < from+operationLimit {
		a.probe(c)
		if !a.sleep(500*time.Millisecond) || hasArrived() {
			return a.ctx.Err() == nil
		}
	}
	a.violate(ruleRecovery, w.page.user, "%s has received nothing new for %v since the page %s", w, operationLimit, event)
	return false
}
