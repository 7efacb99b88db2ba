//go:build scenario

package scenario

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// pageKind is a client library, and the code that uses it.
type pageKind struct {
	// run keeps the page open until ctx ends.
	run func(ctx context.Context, w *world, options pageOptions, report func(pageReport)) error

	conversations int  // how many a page can follow
	wildcardOnly  bool // it follows all categories
	exactlyOnce   bool
	fromStart     bool // it receives all stored statuses
	renews        bool // js/pages.mjs can renew its token
	resumesByName bool // it has nothing but the server's checkpoint to resume from
}

var pageKinds = registry[pageKind]{}

type pageOptions struct {
	Name    string         `json:"name"`
	Address string         `json:"address"`
	Token   string         `json:"token"`
	Watches []watchOptions `json:"watches"`
	Library string         `json:"library"` // for a NATS client
	History int            `json:"history"` // for ?history=
	Quick   bool           `json:"quick"`   // for @statuswire/client: short timers instead of the defaults
}

type watchOptions struct {
	Conversation string   `json:"conversation"`
	Categories   []string `json:"categories"`
	Wildcard     bool     `json:"wildcard"` // these are all categories
}

// pageReport is what a page says of one conversation, or of all if Conversation is "".
type pageReport struct {
	Conversation, Category string `json:",omitzero"`

	Text string `json:",omitzero"` // of a status
	Seq  uint64 `json:",omitzero"`

	Ready bool   `json:",omitzero"` // it has subscribed
	Gap   bool   `json:",omitzero"`
	First uint64 `json:",omitzero"` // of a gap
	Ended string `json:",omitzero"` // why the page has given up
	Note  string `json:",omitzero"` // only for the log
}

// categories are the built-in ones. The services have one each.
var categories = []string{"engine", "tool", "progress", "info", directCategory, runCategory}

// natsLibraries are the names in test/node/clients.mjs.
var natsLibraries = []string{"@nats-io/nats-core", "nats.ws"}

// reload closes the user's pages, and opens one in each tab. They follow first, unless it is nil.
func (w *world) reload(random *rand.Rand, u *user, first *conversation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.releaseLocked(u.pages, "")
	for _, p := range u.pages {
		p.close()
	}
	u.pages = nil
	for _, tab := range u.tabs {
		w.openLocked(random, u, tab, w.chooseConversationsLocked(random, u, first))
	}
}

// chooseConversationsLocked returns the user's conversations in random order. The others follow,
// and sometimes come first, because users also try what they may not see.
func (w *world) chooseConversationsLocked(random *rand.Rand, u *user, first *conversation) []*conversation {
	var own, others []*conversation
	for _, c := range shuffled(random, w.conversations) {
		switch {
		case c == first || u == w.owner && !c.permanent:
		case c.members[u]:
			own = append(own, c)
		default:
			others = append(others, c)
		}
	}
	if random.IntN(10) == 0 {
		own, others = others, own
	}
	if first != nil {
		own = slices.Insert(own, 0, first)
	}
	return append(own, others...)
}

// openLocked opens a page with a new token, on as many of the conversations as it can follow.
func (w *world) openLocked(random *rand.Rand, u *user, tab tab, conversations []*conversation) {
	w.pageCount++
	kind := pageKinds[tab.kind]
	id := fmt.Sprint("page", w.pageCount)
	p := &page{id: id, name: fmt.Sprintf("%s (%s in %s)", id, tab.kind, tab.link.name), user: u.name, kind: kind, link: tab.link, opened: w.now()}
	if tab.link.pinned != nil {
		p.name = fmt.Sprintf("%s (%s in %s, on %s)", id, tab.kind, tab.link.name, tab.link.pinned)
	}
	options := pageOptions{
		Name:    id,
		Address: tab.link.Address(),
		Token:   w.tokenLocked(u, id),
		Library: pick(random, natsLibraries),
		History: cmp.Or(tab.history, pick(random, []int{200, 1000})),
		Quick:   random.IntN(2) == 0,
	}
	for _, c := range conversations[:min(len(conversations), kind.conversations)] {
		watch := &watch{page: p, generation: c.current, categories: categories, ready: never, released: never}
		if random.IntN(2) == 0 && !kind.wildcardOnly {
			watch.categories = shuffled(random, categories)[1:]
		}
		if u.suspended || !c.members[u] {
			watch.released = always
		}
		p.watches = append(p.watches, watch)
		w.watches = append(w.watches, watch)
		options.Watches = append(options.Watches, watchOptions{c.id, watch.categories, len(watch.categories) == len(categories)})
	}
	for _, c := range w.conversations {
		if w.plan.accessInToken && !c.members[u] {
			w.denyLocked(denial{user: u.name, page: p, conversation: c.id}, always)
		}
	}
	u.pages = append(u.pages, p)
	w.trace("%s opens %v with %s, history %d", p.name, options.Watches, options.Library, options.History)

	ctx, cancel := context.WithCancel(w.ctx)
	p.close = cancel
	go func() { // ends with ctx
		report := func(r pageReport) { w.handleReport(u, p, r) }
		if err := kind.run(ctx, w, options, report); ctx.Err() == nil {
			report(pageReport{Ended: fmt.Sprint("the page has ended: ", err)})
		}
	}()
}

// openAuditPages opens a page on each conversation that reads all of it.
func (w *world) openAuditPages() {
	audit := tab{kind: ssePage, link: w.addLink(&link{name: "the audit", address: (*node).httpAddress})}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, c := range w.conversations {
		w.openLocked(w.plan.random("audit", i), w.owner, audit, []*conversation{c})
	}
}

func (w *world) handleReport(u *user, p *page, r pageReport) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	if r.Text == "" {
		w.trace("%s reports %s", p.name, encode(r))
	}
	for _, watch := range p.watches {
		if r.Conversation != "" && r.Conversation != watch.generation.id {
			continue
		}
		switch {
		case r.Text != "":
			w.addArrivalsLocked(watch, r)
		case r.Gap:
			watch.gaps = append(watch.gaps, gap{r.Category, r.First, now})
		case r.Ready && p.kind.fromStart:
			watch.ready = always
		case r.Ready:
			watch.ready = min(watch.ready, now)
		case r.Ended != "" && now < watch.released:
			watch.released = now
			if mayBeUnknown := now < u.granted+propagationLimit; !mayBeUnknown {
				w.violations = append(w.violations, violation{ruleRecovery, now, []string{u.name, watch.generation.id}, watch.String() + " has given up: " + r.Ended})
			}
		}
	}
}

// addArrivalsLocked finds the statuses in a text. A delta can have several words, and a run's
// event has none.
func (w *world) addArrivalsLocked(watch *watch, r pageReport) {
	now := w.now()
	if watch.page.kind.wildcardOnly { // it has only one subscription
		watch.ready = min(watch.ready, now)
	}
	for word := range strings.FieldsSeq(r.Text) {
		if s := w.statuses[word]; s != nil {
			watch.arrivals = append(watch.arrivals, arrival{s, r.Seq, now})
			w.markStoredLocked(s, r.Seq)
		}
	}
}

// checkpointDelay is how long a new subscription may lack a checkpoint, on a busy machine.
const checkpointDelay = 2 * time.Second

// releaseWithoutCheckpointLocked stops expecting statuses of the pages that, as the delivery
// guarantees say, resume with new statuses only if their node fails now.
func (w *world) releaseWithoutCheckpointLocked() {
	for _, watch := range w.watches {
		isNew := watch.ready > w.now()-checkpointDelay
		if isNew && watch.page.kind.resumesByName {
			watch.released = min(watch.released, w.now())
		}
	}
}
