package routeprobe_test

import (
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/cluster/routeprobe"
)

// start runs a server whose routes require a password, and returns its route address.
func start(t *testing.T) (s *server.Server, routes string) {
	t.Helper()
	s = startWith(t, "b", server.ClusterOpts{})
	return s, s.ClusterAddr().String()
}

func startWith(t *testing.T, name string, cluster server.ClusterOpts) *server.Server {
	t.Helper()
	cluster.Name, cluster.Host, cluster.Port, cluster.Username, cluster.Password = "c", "127.0.0.1", server.RANDOM_PORT, "u", "right"
	s, err := server.NewServer(&server.Options{ServerName: name, Host: "127.0.0.1", Port: server.RANDOM_PORT, NoLog: true, NoSigs: true, Cluster: cluster})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(20 * time.Second) {
		t.Fatal("the server did not start")
	}
	return s
}

func TestProbeReportsWhyRouteFails(t *testing.T) {
	b, address := start(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections but sends nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	good := routeprobe.Prober{ID: "A", Name: "a", Cluster: "c"}
	for _, c := range []struct {
		name     string
		caller   routeprobe.Prober
		route    string
		password string
		want     string
	}{
		{"nothing", good, address, "right", ""},
		{"other keys", good, address, "wrong", "rejects this node's keys"},
		{"another cluster", routeprobe.Prober{ID: "A", Name: "a", Cluster: "d"}, address, "right", `belongs to cluster "c", not "d"`},
		{"duplicate name", routeprobe.Prober{ID: "A", Name: "b", Cluster: "c"}, address, "right", `also named "b"`},
		{"route to self", routeprobe.Prober{ID: b.ID(), Name: "b", Cluster: "c"}, address, "right", ""},
		{"not listening", good, "127.0.0.1:1", "right", "connection refused"},
		{"no reply", good, silent.Addr().String(), "right", "no answer"},
		{"unknown host", good, "no-such-host.invalid:1", "right", "no "}, // "no such host", or "no answer" if the resolver fails
	} {
		got := c.caller.Probe(t.Context(), []*url.URL{{Host: c.route, User: url.UserPassword("u", c.password)}})
		if len(got) != 1 || c.want == "" && got[0].Problem != "" || !strings.Contains(got[0].Problem, c.want) {
			t.Errorf("%s: %+v, want %q", c.name, got, c.want)
		}
		if got[0].Self != (c.caller.ID == b.ID()) {
			t.Errorf("%s: self is %v", c.name, got[0].Self)
		}
	}
}

func TestSummarizeListsUnreachableNodesAndQuorum(t *testing.T) {
	a, b, c := routeprobe.Result{Host: "a", Self: true}, routeprobe.Result{Host: "b", Problem: "connection refused"}, routeprobe.Result{Host: "c", Problem: "no answer"}
	for _, w := range []struct {
		answers       []routeprobe.Result
		stores, first bool
		want          string
		enough        bool
	}{
		{[]routeprobe.Result{a, b, c}, true, true, "b (connection refused), c (no answer); 1 of 3 reachable, 2 needed; the first start needs all 3", false},
		{[]routeprobe.Result{a, b, c}, true, false, "b (connection refused), c (no answer); 1 of 3 reachable, 2 needed", false},
		{[]routeprobe.Result{a, a, c}, true, false, "c (no answer); 2 of 3 reachable, 2 needed", true},
		{[]routeprobe.Result{a, c}, false, true, "c (no answer); 1 of 2 reachable, 2 needed", false},
		{[]routeprobe.Result{a}, true, true, "", true},
	} {
		if got, enough := routeprobe.Summarize(w.answers, w.stores, w.first); got != w.want || enough != w.enough {
			t.Errorf("%q, enough %v, want %q", got, enough, w.want)
		}
	}
}
