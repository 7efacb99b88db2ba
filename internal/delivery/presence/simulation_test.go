package presence_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/status"
)

// simulation is a cluster with a fake clock and a network that can lose, duplicate and delay
// messages. Each node has a watcher for every conversation.
type simulation struct {
	t     *testing.T
	r     *rand.Rand
	seed  uint64
	now   time.Time
	nodes map[string]*simNode
	// partitioned holds the pairs of nodes that cannot reach each other.
	partitioned     map[string]bool
	lossy           bool // node messages are lost and duplicated
	lastIncarnation uint64
	sent            int
	sentEntries     int
	opts            presence.Options
}

type simNode struct {
	*presence.Node
	name              string
	up                bool
	next              time.Time
	inbox             []delivery
	watch             map[status.ConversationID]*watcher
	conns             map[connection]bool // the open connections of the node's gateway
	dropAnnouncements int                 // number of upcoming announcements that its watchers miss
}

type connection struct {
	conversation status.ConversationID
	user         status.UserID
	conn         uint64
}

type delivery struct {
	at time.Time
	presence.Packet
}

// watcher is a subscriber that applies announcements as described in
// docs/reference/protocol.md.
type watcher struct {
	version uint64
	list    map[status.UserID]presence.Member
}

func (w *watcher) apply(t *testing.T, data []byte) {
	var a presence.Announcement
	if err := json.Unmarshal(data, &a); err != nil {
		t.Fatal(err)
	}
	if a.Reset {
		w.list = nil
	}
	if w.list == nil {
		w.list = map[status.UserID]presence.Member{}
	}
	for _, m := range a.Joins {
		w.list[m.User] = m
	}
	for _, l := range a.Leaves {
		delete(w.list, l.User)
	}
	w.version = a.Version
}

func (h *simNode) watcher(c status.ConversationID) *watcher {
	if h.watch[c] == nil {
		h.watch[c] = &watcher{list: map[status.UserID]presence.Member{}}
	}
	return h.watch[c]
}

// subscribe creates the node's watchers, initialized with its current lists.
func (h *simNode) subscribe() {
	h.watch = map[status.ConversationID]*watcher{}
	for i := range 4 {
		c := status.ConversationID(fmt.Sprintf("c%d", i))
		for _, m := range h.List(c) {
			h.watcher(c).list[m.User] = m
		}
	}
}

func newSimulation(t *testing.T, seed uint64, nodes int) *simulation {
	w := &simulation{
		t: t, r: rand.New(rand.NewPCG(seed, 4)), seed: seed, now: time.Unix(1_700_000_000, 0),
		nodes: map[string]*simNode{}, partitioned: map[string]bool{}, opts: presence.Options{},
	}
	for i := range nodes {
		name := fmt.Sprintf("n%d", i+1)
		w.nodes[name] = &simNode{name: name, watch: map[status.ConversationID]*watcher{}}
		w.boot(name)
	}
	return w
}

func (w *simulation) names() []string { return slices.Sorted(maps.Keys(w.nodes)) }

func (w *simulation) boot(name string) {
	w.lastIncarnation++
	h := w.nodes[name]
	h.Node, h.up, h.inbox = presence.NewNode(name, w.lastIncarnation, w.opts), true, nil
	h.conns = map[connection]bool{}
	h.Start(w.now)
	h.next = w.now
}

// broadcast sends a node's packets to all reachable nodes and watchers.
func (w *simulation) broadcast(from *simNode, packets []presence.Packet) {
	// Within a step, only the order per subject is deterministic.
	slices.SortStableFunc(packets, func(a, b presence.Packet) int { return cmp.Compare(a.Subject, b.Subject) })
	for _, p := range packets {
		w.sent++
		w.sentEntries += strings.Count(string(p.Data), `"u":`)
		announcement := !strings.HasPrefix(p.Subject, "presence.node.")
		for _, name := range w.names() {
			to := w.nodes[name]
			if w.partitioned[pair(from.name, name)] {
				continue
			}
			if announcement {
				if to.dropAnnouncements > 0 {
					to.dropAnnouncements--
					continue
				}
				c := status.ConversationID(strings.TrimPrefix(p.Subject, "presence."))
				if to.watch != nil {
					to.watcher(c).apply(w.t, p.Data)
				}
				continue
			}
			copies := 1
			if w.lossy {
				copies = w.r.IntN(3)
			}
			for range copies {
				delay := time.Duration(w.r.Int64N(int64(20 * time.Millisecond)))
				if w.lossy {
					delay = time.Duration(w.r.Int64N(int64(3 * time.Second)))
				}
				to.inbox = append(to.inbox, delivery{w.now.Add(delay), p})
			}
		}
	}
}

func pair(a, b string) string { return min(a, b) + "|" + max(a, b) }

// run advances the simulation by d.
func (w *simulation) run(d time.Duration) {
	end := w.now.Add(d)
	for {
		at := end
		for _, h := range w.nodes {
			if !h.up {
				continue
			}
			if h.next.Before(at) {
				at = h.next
			}
			for _, m := range h.inbox {
				if m.at.Before(at) {
					at = m.at
				}
			}
		}
		if at.After(w.now) {
			w.now = at
		}
		if !w.now.Before(end) {
			return
		}
		for _, name := range w.names() {
			if h := w.nodes[name]; h.up {
				w.stepNode(h)
			}
		}
	}
}

// stepNode delivers the node's arrived messages and runs its due work.
func (w *simulation) stepNode(h *simNode) {
	slices.SortStableFunc(h.inbox, func(a, b delivery) int { return a.at.Compare(b.at) })
	for len(h.inbox) > 0 && !h.inbox[0].at.After(w.now) {
		p := h.inbox[0].Packet
		h.inbox = h.inbox[1:]
		if err := h.Receive(w.now, p); err != nil {
			w.t.Fatalf("seed %d: %s %s: %v", w.seed, p.Subject, p.Data, err)
		}
		h.next = w.now
	}
	if h.next.After(w.now) {
		return
	}
	out, next := h.Step(w.now)
	if !next.After(w.now) {
		w.t.Fatalf("seed %d: Step returned a next time that is not in the future", w.seed)
	}
	h.next = next
	w.broadcast(h, out)
}

// randomAction performs a random action on a random node.
func (w *simulation) randomAction() {
	names := w.names()
	h := w.nodes[names[w.r.IntN(len(names))]]
	if !h.up {
		if w.r.IntN(3) == 0 {
			w.boot(h.name)
		}
		return
	}
	switch n := w.r.IntN(100); {
	case n < 50:
		w.join(h, status.ConversationID(fmt.Sprintf("c%d", w.r.IntN(4))), status.UserID(fmt.Sprintf("u%d", w.r.IntN(3))), uint64(w.r.IntN(4)))
	case n < 92:
		if here := h.connections(); len(here) > 0 {
			w.leave(h, here[w.r.IntN(len(here))])
		}
	case n < 94:
		w.crash(h)
	case n < 96:
		w.broadcast(h, h.Bye(w.now))
		w.crash(h)
	default:
		other := names[w.r.IntN(len(names))]
		w.partitioned[pair(h.name, other)] = other != h.name && w.r.IntN(2) == 0
	}
}

func (h *simNode) connections() []connection {
	return slices.SortedFunc(maps.Keys(h.conns), func(a, b connection) int {
		return cmp.Or(cmp.Compare(a.conversation, b.conversation), cmp.Compare(a.user, b.user), cmp.Compare(a.conn, b.conn))
	})
}

func (w *simulation) join(h *simNode, c status.ConversationID, u status.UserID, conn uint64) {
	h.conns[connection{c, u, conn}] = true
	h.Join(w.now, c, u, conn)
	h.next = w.now
}

func (w *simulation) leave(h *simNode, c connection) {
	delete(h.conns, c)
	h.Leave(w.now, c.conversation, c.user, c.conn)
	h.next = w.now
}

// crash stops a node and disconnects its watchers.
func (w *simulation) crash(h *simNode) { h.up, h.conns, h.watch = false, nil, nil }

// expectedMembers returns the actual number of connections per user over all gateways.
func (w *simulation) expectedMembers(c status.ConversationID) map[status.UserID]int {
	out := map[status.UserID]int{}
	for _, h := range w.nodes {
		for k := range h.conns {
			if k.conversation == c {
				out[k.user]++
			}
		}
	}
	return out
}

func counts(list []presence.Member) map[status.UserID]int {
	out := map[status.UserID]int{}
	for _, m := range list {
		out[m.User] = m.Connections
	}
	return out
}

// Arguments for check. After several nodes fail at once, no node may be left that knows that a
// conversation's last member was announced, so a watcher can keep a stale member of an empty
// conversation. Clients never see this, because a watching client is itself a member.
const (
	checkAllWatchers  = false
	checkNonEmptyOnly = true
)

// check verifies that every node and every watcher has the same, correct member list.
func (w *simulation) check(nonEmptyOnly bool) {
	w.t.Helper()
	for i := range 4 {
		c := status.ConversationID(fmt.Sprintf("c%d", i))
		want := w.expectedMembers(c)
		var list []presence.Member
		for _, name := range w.names() {
			h := w.nodes[name]
			if !h.up {
				continue
			}
			got := h.List(c)
			if !maps.Equal(counts(got), want) {
				w.t.Errorf("seed %d: %s lists %v in %s, want %v", w.seed, name, got, c, want)
			}
			if list == nil {
				list = got
			}
			if !slices.Equal(got, list) {
				w.t.Errorf("seed %d: %s lists %v in %s, another %v", w.seed, name, got, c, list)
			}
		}
		for _, name := range w.names() {
			if nonEmptyOnly && len(want) == 0 {
				break
			}
			seen := slices.SortedFunc(maps.Values(w.nodes[name].watcher(c).list), func(a, b presence.Member) int {
				return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.User, b.User))
			})
			if !slices.Equal(seen, list) {
				w.t.Errorf("seed %d: a watcher on %s sees %v in %s, want %v", w.seed, name, seen, c, list)
			}
		}
	}
}

func TestConfirmationRepairsMissedAnnouncement(t *testing.T) {
	t.Parallel()
	w := newSimulation(t, 1, 2)
	w.run(5 * time.Second)
	w.join(w.nodes["n1"], "c1", "alice", 1)
	w.run(time.Second)
	w.nodes["n2"].dropAnnouncements = 1
	w.join(w.nodes["n2"], "c1", "bob", 1)
	w.run(time.Second)
	if got := len(w.nodes["n2"].watch["c1"].list); got != 1 {
		t.Fatalf("the watcher sees %d members, want 1 after a lost announcement", got)
	}
	w.run(20 * time.Second)
	w.check(checkAllWatchers)
}

func TestChangesPropagateQuicklyInIdleCluster(t *testing.T) {
	t.Parallel()
	w := newSimulation(t, 2, 3)
	w.run(10 * time.Second)
	for i, name := range w.names() {
		w.join(w.nodes[name], "c0", status.UserID(fmt.Sprintf("u%d", i)), 1)
		w.join(w.nodes[name], "c1", "alice", 1)
	}
	w.run(400 * time.Millisecond) // two network delays plus Options.Spacing
	w.check(checkAllWatchers)
}

func TestSingleNodeSendsOnlyHeartbeats(t *testing.T) {
	t.Parallel()
	w := newSimulation(t, 3, 1)
	w.join(w.nodes["n1"], "c1", "alice", 1)
	w.run(time.Minute)
	// Expect 13 periodic heartbeats and one on becoming ready, plus one announcement and its
	// confirmation.
	if w.sent > 16 {
		t.Errorf("%d messages in a minute", w.sent)
	}
	w.check(checkAllWatchers)
}
