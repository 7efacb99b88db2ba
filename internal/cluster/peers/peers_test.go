package peers_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startNode starts one node's Peers. All nodes share one server, which stands in for a cluster.
func startNode(t *testing.T, e *engine.Engine, self peers.Node, opts peers.Options, prepare func(*peers.Peers)) *peers.Peers {
	t.Helper()
	p, err := peers.New(enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho()), self, opts)
	if err != nil {
		t.Fatal(err)
	}
	if prepare != nil {
		prepare(p)
	}
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, p) })
	return p
}

func stop(t *testing.T, p *peers.Peers) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	defer cancel()
	if err := p.Stop(ctx); err != nil {
		t.Error(err)
	}
}

func names(p *peers.Peers) (all []string) {
	for _, k := range p.Others() {
		name := k.Name
		if k.Silent {
			name += " (silent)"
		}
		all = append(all, name)
	}
	return all
}

func waitForNodes(t *testing.T, p *peers.Peers, want ...string) {
	t.Helper()
	testkit.Eventually(t, strings.Join(want, ", ")+" are known", func() bool { return slices.Equal(names(p), want) })
}

type number struct {
	Value int `json:"value"`
}

// lengthHandler registers a handler that replies with the length of a text multiplied by times.
func lengthHandler(times int) func(*peers.Peers) {
	return func(p *peers.Peers) {
		peers.Handle(p, "length", func(_ context.Context, text string) (number, error) {
			if text == "" {
				return number{}, errors.New("there is no text")
			}
			return number{times * len(text)}, nil
		})
	}
}

func TestNodesDiscoverEachOtherAndReply(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	n1 := startNode(t, e, peers.Node{Name: "n1", Address: "a:1"}, peers.Options{RequestTimeout: testkit.WaitLimit}, nil)
	n2 := startNode(t, e, peers.Node{Name: "n2"}, peers.Options{}, lengthHandler(2))
	n3 := startNode(t, e, peers.Node{Name: "n3"}, peers.Options{}, lengthHandler(3))
	waitForNodes(t, n1, "n2", "n3")
	waitForNodes(t, n2, "n1", "n3")
	waitForNodes(t, n3, "n1", "n2")
	if got := n3.Others()[0].Address; got != "a:1" {
		t.Errorf("n1 listens at %q", got)
	}

	replies, silent := peers.Request[number](t.Context(), n1, "length", "abc")
	if want := []peers.Reply[number]{{"n2", number{6}}, {"n3", number{9}}}; !slices.Equal(replies, want) || len(silent) != 0 {
		t.Errorf("answers %v, silent %v", replies, silent)
	}
	// A node whose handler fails, or that does not know the kind, must not delay the requester.
	start := time.Now()
	if replies, silent := peers.Request[number](t.Context(), n1, "length", ""); len(replies) != 0 || !slices.Equal(silent, []string{"n2", "n3"}) {
		t.Errorf("answers %v, silent %v", replies, silent)
	}
	if replies, silent := peers.Request[number](t.Context(), n1, "width", "abc"); len(replies) != 0 || !slices.Equal(silent, []string{"n2", "n3"}) {
		t.Errorf("answers %v, silent %v", replies, silent)
	}
	if took := time.Since(start); took >= testkit.WaitLimit {
		t.Errorf("requests without results took %v", took)
	}

	stop(t, n2)
	waitForNodes(t, n1, "n3")
}

func TestRequestListsSilentNodeWithoutWaitingAgain(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	const askTimeout = 10 * time.Second // expires once for n3; n2 must reply within it
	opts := peers.Options{RequestTimeout: askTimeout}
	n1 := startNode(t, e, peers.Node{Name: "n1"}, opts, nil)
	startNode(t, e, peers.Node{Name: "n2"}, opts, lengthHandler(1))
	frozen := enginetest.Connect(t, e, natsconf.ComponentPeers)
	if err := frozen.Publish("peers.tell.hello.n3", []byte(`{"node":"n3","since":"2024-01-19T12:00:00Z"}`)); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "n3 is known", func() bool { return len(n1.Others()) == 2 })

	replies, silent := peers.Request[number](t.Context(), n1, "length", "abc")
	if len(replies) != 1 || !slices.Equal(silent, []string{"n3"}) {
		t.Errorf("answers %v, silent %v", replies, silent)
	}
	waitForNodes(t, n1, "n2", "n3 (silent)")
	start := time.Now()
	replies, silent = peers.Request[number](t.Context(), n1, "length", "abc")
	if len(replies) != 1 || !slices.Equal(silent, []string{"n3"}) {
		t.Errorf("answers %v, silent %v", replies, silent)
	}
	if took := time.Since(start); took >= askTimeout {
		t.Errorf("the request took %v", took)
	}
}

func TestSubscribeReceivesBroadcastsFromOtherNodes(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	received := make(chan string, 10)
	subscribe := func(p *peers.Peers) {
		peers.Subscribe(p, "news", func(node string, n number) { received <- node + strings.Repeat("!", n.Value) })
	}
	n1 := startNode(t, e, peers.Node{Name: "n1"}, peers.Options{}, subscribe)
	startNode(t, e, peers.Node{Name: "n2"}, peers.Options{}, subscribe)
	// A newer version may send an unknown kind and an unknown field.
	n1.Tell("weather", number{9})
	n1.Tell("news", map[string]any{"value": 2, "colour": "red"})
	if got := <-received; got != "n1!!" {
		t.Errorf("got %s", got)
	}
	n1.Tell("news", number{1})
	if got := <-received; got != "n1!" {
		t.Errorf("got %s, possibly the node's own message", got)
	}
}

func TestStandalonePeersIsNoOp(t *testing.T) {
	p, err := peers.New(nil, peers.Node{Name: "n1"}, peers.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.Tell("news", 1)
	if replies, silent := peers.Request[number](t.Context(), p, "length", "abc"); replies != nil || silent != nil {
		t.Errorf("answers %v, silent %v", replies, silent)
	}
	stop(t, p)
	stop(t, p)
}

func TestSettingsMismatchIsLoggedOnce(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	log := &logtest.Log{}
	discovered := make(chan string, 10)
	startNode(t, e, peers.Node{Name: "n1", Version: "1.0", Settings: map[string]string{"limits": "a", "token": "b", "old": "x"}},
		peers.Options{Logger: slog.New(slog.NewTextHandler(log, nil))},
		func(p *peers.Peers) { p.Met(func(node string) { discovered <- node }) })
	second := peers.Node{Name: "n2", Version: "1.1", Settings: map[string]string{"limits": "c", "token": "b", "new": "y"}, Since: time.Unix(1, 0)}
	old := startNode(t, e, second, peers.Options{HelloInterval: time.Hour}, nil)
	if got := <-discovered; got != "n2" {
		t.Errorf("met %s", got)
	}
	testkit.Eventually(t, "the warning is logged", func() bool { return log.Count(`differ="version, limits"`) > 0 })
	for range 3 { // simulate the periodic hellos
		old.Tell("hello", second)
	}
	second.Since = time.Unix(2, 0)
	old.Tell("hello", second) // a restart
	if got := <-discovered; got != "n2" {
		t.Errorf("met %s", got)
	}
	if n := log.Count("differ="); n != 1 {
		t.Errorf("warned %d times:\n%s", n, log)
	}
}

func TestClockSkewIsLogged(t *testing.T) {
	t.Parallel() // detecting skew takes ten seconds
	e := enginetest.Start(t, enginetest.Options(t))
	log := &logtest.Log{}
	startNode(t, e, peers.Node{Name: "n1"}, peers.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}, nil)
	slow, err := peers.New(enginetest.Connect(t, e, natsconf.ComponentPeers), peers.Node{Name: "n2"}, peers.Options{})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the warning is logged", func() bool {
		slow.Tell("hello", map[string]any{"node": "n2", "now": time.Now().Add(-time.Minute)})
		return log.Count("msg=\"clock skew with another node") > 0
	})
	if !strings.Contains(log.String(), "node=n2 ahead=-1m0s") {
		t.Error(log)
	}
}

// Two edges with the same server_name both become ready, and their data gets mixed up.
func TestDuplicateNodeNameIsLoggedButRestartIsNot(t *testing.T) {
	e := enginetest.Start(t, enginetest.Options(t))
	log := &logtest.Log{}
	n1 := startNode(t, e, peers.Node{Name: "n1"}, peers.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}, nil)
	first := peers.Node{Name: "edge", Address: "a:1", Since: time.Unix(1, 0)}
	second := peers.Node{Name: "edge", Address: "b:1", Since: time.Unix(2, 0)}
	edge, err := peers.New(enginetest.Connect(t, e, natsconf.ComponentPeers), first, peers.Options{}) // not started, or it would send its own hellos
	if err != nil {
		t.Fatal(err)
	}
	sendHello := func(n peers.Node) {
		t.Helper()
		edge.Tell("hello", n)
		testkit.Eventually(t, n.Address+" is known", func() bool { all := n1.Others(); return len(all) == 1 && all[0].Address == n.Address })
	}
	sendHello(first)
	sendHello(second)
	if log.Count("the same name") != 0 {
		t.Errorf("a restart was logged as a duplicate name:\n%s", log)
	}
	for range 3 {
		sendHello(first)
		sendHello(second)
	}
	if n := log.Count("the same name"); n != 1 {
		t.Errorf("logged %d times, want 1:\n%s", n, log)
	}
}
