package clusteradmin_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeNode is a Node with a fixed list of connected users.
type fakeNode struct {
	node     string
	users    []status.UserID
	kicked   int
	notReady string
	denies   bool
}

func (g *fakeNode) Sessions(f session.Filter) (list []session.Info) {
	for i, u := range g.users {
		if n := uint64(i + 1); n > f.After && (f.User == "" || f.User == u) && (f.Limit == 0 || len(list) < f.Limit) {
			list = append(list, session.Info{ID: session.ID{Node: g.node, Number: n}, User: u})
		}
	}
	return list
}

func (g *fakeNode) Kick(u status.UserID, _, _ string) int {
	g.kicked = len(g.Sessions(session.Filter{User: u}))
	return g.kicked
}

func (g *fakeNode) ConversationUse(status.ConversationID) session.Usage {
	use := session.Usage{Connections: len(g.users), Categories: map[status.Category]int{"engine": len(g.users)}, Who: map[status.UserID]struct{}{}}
	for _, u := range g.users {
		use.Who[u] = struct{}{}
	}
	use.Users = len(use.Who)
	return use
}

func (g *fakeNode) Explain(_ context.Context, q session.Question) (session.Explanation, error) {
	x := session.Explanation{Question: q, Allowed: !g.denies, Steps: []session.Step{{Name: "user", Found: "on " + g.node}}}
	if g.denies {
		x.Answer = "no"
	}
	return x, nil
}

func (g *fakeNode) Report() clusteradmin.Report { return clusteradmin.Report{State: g.State()} }

func (*fakeNode) Failures() clusteradmin.Failures { return clusteradmin.Failures{} }

func (g *fakeNode) State() clusteradmin.State {
	return clusteradmin.State{Role: clusteradmin.RoleStream, Browsers: len(g.users), NotReady: g.notReady}
}

// join starts a Fleet for g on the shared server.
func join(t *testing.T, e *engine.Engine, g *fakeNode) (*clusteradmin.Fleet, *peers.Peers) {
	t.Helper()
	p, err := peers.New(enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho()), peers.Node{Name: g.node, Version: "1.0"}, peers.Options{RequestTimeout: testkit.WaitLimit})
	if err != nil {
		t.Fatal(err)
	}
	f := clusteradmin.New(p, g)
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
		defer cancel()
		if err := p.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	return f, p
}

// start starts the given nodes and returns the Fleet of the first. It also adds n4, which sends
// one hello and then goes silent.
func start(t *testing.T, all ...*fakeNode) *clusteradmin.Fleet {
	t.Helper()
	e := enginetest.Start(t, enginetest.Options(t))
	f, p := join(t, e, all[0])
	for _, g := range all[1:] {
		join(t, e, g)
	}
	frozen := enginetest.Connect(t, e, natsconf.ComponentPeers)
	if err := frozen.Publish("peers.tell.hello.n4", []byte(`{"node":"n4","address":"d:8080","since":"2024-01-19T12:00:00Z"}`)); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "all nodes are known and n4 is silent", func() bool {
		others := p.Others()
		return len(others) == len(all) && others[len(others)-1].Silent
	})
	return f
}

var wantSilent = []string{"n4"}

func TestFleetAggregatesResultsFromAllNodes(t *testing.T) {
	t.Parallel()
	n1 := &fakeNode{node: "n1", users: []status.UserID{"alice", "bob"}}
	n2 := &fakeNode{node: "n2", users: []status.UserID{"alice"}, denies: true}
	n3 := &fakeNode{node: "n3", users: []status.UserID{"carol"}, notReady: "starting"}
	f, ctx := start(t, n1, n2, n3), t.Context()

	use, unreachable := f.ConversationUse(ctx, "c1")
	if use.Connections != 4 || use.Users != 3 || use.Categories["engine"] != 4 || !slices.Equal(unreachable, wantSilent) {
		t.Errorf("got usage %+v, silent nodes %v", use, unreachable)
	}
	x, err := f.Explain(ctx, session.Question{User: "alice"})
	var found []string
	for _, s := range x.Steps {
		found = append(found, s.Node+": "+s.Found)
	}
	if want := []string{"n1: on n1", "n2: on n2", ": refused on n2: no"}; err != nil || x.Allowed || !slices.Equal(found, want) || !slices.Equal(x.Silent, wantSilent) {
		t.Errorf("alice: %+v, %v", x, err)
	}
	if x, err := f.Explain(ctx, session.Question{User: "carol"}); err != nil || !x.Allowed || len(x.Steps) != 1 || x.Steps[0].Found != "on n3" {
		t.Errorf("carol, connected to another node: %+v, %v", x, err)
	}
	if x, err := f.Explain(ctx, session.Question{User: "dave"}); err != nil || len(x.Steps) != 1 || x.Steps[0].Found != "on n1" {
		t.Errorf("dave, not connected: %+v, %v", x, err)
	}
	closed, unreachable := f.Kick(ctx, "alice", "go home", "operator")
	if closed != 2 || n1.kicked != 1 || n2.kicked != 1 || n3.kicked != 0 || !slices.Equal(unreachable, wantSilent) {
		t.Errorf("kicked %d, without %v", closed, unreachable)
	}
	var rows []string
	for _, m := range f.Nodes(ctx) {
		rows = append(rows, fmt.Sprintf("%s %s %d %q %v", m.Name, m.Role, m.Browsers, m.NotReady, m.Heard.IsZero()))
	}
	if want := []string{`n1 stream 2 "" true`, `n2 stream 1 "" true`, `n3 stream 1 "starting" true`, `n4  0 "" false`}; !slices.Equal(rows, want) {
		t.Errorf("nodes are\n%s", strings.Join(rows, "\n"))
	}
}

func TestSessionPagesListEachSessionOnce(t *testing.T) {
	t.Parallel()
	n1, n2, n3 := &fakeNode{node: "n1"}, &fakeNode{node: "n2"}, &fakeNode{node: "n3"}
	for range 25 {
		n1.users = append(n1.users, "alice")
	}
	n2.users = n1.users[:7]
	f := start(t, n1, n2, n3)
	for _, q := range []clusteradmin.Page{{Limit: 12, Bytes: 1 << 20}, {Limit: 2, Bytes: 1 << 20}, {Limit: 1000, Bytes: 1000}} {
		seen := map[string]int{}
		q.After = map[string]uint64{}
		for more, pages := true, 0; more; pages++ {
			page, unreachable, err := f.Sessions(t.Context(), q)
			if err != nil || !slices.Equal(unreachable, wantSilent) || len(page.Sessions) > q.Limit || pages > 40 {
				t.Fatalf("page %d has %d, without %v, %v", pages, len(page.Sessions), unreachable, err)
			}
			for _, raw := range page.Sessions {
				var info session.Info
				if err := json.Unmarshal(raw, &info); err != nil {
					t.Fatal(err)
				}
				seen[info.ID.String()]++
				q.After[info.ID.Node] = info.ID.Number
			}
			more = page.More
		}
		if len(seen) != 32 || seen["n1/25"] != 1 || seen["n2/7"] != 1 {
			t.Errorf("with page size %d, got %v", q.Limit, seen)
		}
	}
}
