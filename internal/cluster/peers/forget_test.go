package peers

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestReplacedEdgeLeavesMetricsBeforeItAlerts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := New(nil, Node{Name: "self"}, Options{})
		testkit.Must(t, err)
		for _, n := range []Node{{Name: "replaced"}, {Name: "partitioned"}, {Name: "n2", Stores: true}} {
			p.handleHello(helloMessage{Node: n})
		}
		time.Sleep(time.Minute)
		p.handleHello(helloMessage{Node: Node{Name: "n1", Stores: true}, Contacts: []string{"self", "partitioned", "never-reached"}})
		want := map[string]bool{"n1": true, "n2": false, "partitioned": false, "never-reached": false}
		if got := p.reachability(); !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		if p.Running("replaced") || !p.Running("partitioned") {
			t.Error("only the partitioned edge is running")
		}
	})
}

func TestForgetKeepsNodesThatBarrierMustWaitFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		routes := map[string]time.Time{"frozen": time.Now()}
		p, err := New(nil, Node{Name: "self"}, Options{Connected: func() map[string]time.Time { return routes }})
		testkit.Must(t, err)
		for _, name := range []string{"frozen", "killed", "returned"} {
			p.handleHello(helloMessage{Node: Node{Name: name}})
			p.Forget(t.Context(), name)
		}
		if got := p.Others(); len(got) != 3 {
			t.Errorf("just after their last messages: %v", got)
		}
		p.handleHello(helloMessage{Node: Node{Name: "returned"}})
		time.Sleep(5 * time.Second)
		p.pruneRemoved()
		if got := p.Others(); len(got) != 2 || got[0].Name != "frozen" || got[1].Name != "returned" {
			t.Errorf("after five seconds: %v", got)
		}
	})
}
