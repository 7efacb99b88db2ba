//go:build scenario

package scenario

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

type user struct {
	name string
	tabs []tab
	busy sync.Mutex // held by the operations that act on the user

	// world.mu guards these.
	pages     []*page // the open ones
	suspended bool    // a block or a revocation may refuse even a new token
	granted   moment  // when the user last got some access
}

// tab is where a user opens a page, and opens it again at a reload.
type tab struct {
	kind    string
	link    *link
	history int // for ?history=; 0 for a random number
}

// createUsers gives each user a tab on every node, and two behind the balancer. The owner has
// two tabs of every kind behind the balancer.
func (w *world) createUsers() {
	random := w.plan.random("users", 0)
	addTab := func(u *user, kind string, pinned *node) {
		name := fmt.Sprintf("%s's tab %d", u.name, len(u.tabs)+1)
		u.tabs = append(u.tabs, tab{kind: kind, link: w.addLink(&link{name: name, user: u.name, address: (*node).httpAddress, pinned: pinned})})
	}
	for _, name := range []string{"alice", "bob", "carol", "dave", "erin"} {
		u := &user{name: name}
		w.users = append(w.users, u)
		kinds := shuffled(random, pageKinds.names())
		if w.plan.cluster {
			for i, n := range w.nodes {
				addTab(u, kinds[i], n)
			}
		}
		addTab(u, kinds[len(kinds)-1], nil)
		addTab(u, historyPage, nil)
	}
	w.owner = &user{name: "owner"}
	for _, kind := range slices.Repeat(pageKinds.names(), 2) {
		addTab(w.owner, kind, nil)
	}
}

// tokenLocked signs a token with the user's present access.
func (w *world) tokenLocked(u *user, id string) string {
	claims := jwt.MapClaims{"sub": u.name, "jti": id}
	if w.plan.accessInToken {
		listed := []string{}
		for _, c := range w.conversations {
			if c.members[u] {
				listed = append(listed, c.id)
			}
		}
		claims["conversations"] = listed
	}
	return w.sign(claims)
}

// sign returns a token that is valid for an hour.
func (w *world) sign(claims jwt.MapClaims) string {
	now := time.Now()
	claims["iat"] = now.Unix()
	claims["exp"] = now.Add(time.Hour).Unix()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(w.tokenSecret))
	if err != nil {
		panic(err)
	}
	return token
}

// deny notes a confirmed loss of access.
func (w *world) deny(d denial) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.denyLocked(d, w.now())
}

func (w *world) denyLocked(d denial, from moment) {
	d.from = from
	d.until = never
	w.denials = append(w.denials, &d)
}

// allowLocked ends the denials with the user, page and conversation of d. Call it before the
// request that gives the access.
func (w *world) allowLocked(d denial) {
	for _, other := range w.denials {
		if other.user == d.user && other.page == d.page && other.conversation == d.conversation {
			other.until = min(other.until, w.now())
		}
	}
}

// releaseLocked stops expecting statuses of a conversation, or of all if it is "". Call it before
// the request that takes the access.
func (w *world) releaseLocked(pages []*page, conversation string) {
	for _, p := range pages {
		for _, watch := range p.watches {
			if conversation == "" || conversation == watch.generation.id {
				watch.released = min(watch.released, w.now())
			}
		}
	}
}

// suspend stops expecting anything of the user's pages, also of new ones, until resume.
func (w *world) suspend(u *user) (resume func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	u.suspended = true
	w.releaseLocked(u.pages, "")
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		u.suspended = false
		u.granted = w.now()
	}
}
