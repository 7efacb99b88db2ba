package routeprobe_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/cluster/routeprobe"
)

func TestOthersMayCommitUnlessKnownToBeDown(t *testing.T) {
	self := routeprobe.Result{Self: true}
	running := routeprobe.Result{}
	silent := routeprobe.Result{Problem: "no answer", IsSilent: true}
	closed := routeprobe.Result{Problem: "no answer"}
	refused := routeprobe.Result{Problem: "connection refused"}
	for _, c := range []struct {
		name    string
		results []routeprobe.Result
		want    bool
	}{
		{"a partition", []routeprobe.Result{self, silent, silent}, true},
		{"a partition that has just ended", []routeprobe.Result{self, running, running}, true},
		{"one link is back", []routeprobe.Result{self, running, silent}, true},
		{"two nodes are down", []routeprobe.Result{self, refused, closed}, false},
		{"one is down and one is silent", []routeprobe.Result{self, refused, silent}, false},
		{"an edge and the last data node", []routeprobe.Result{running, refused, refused}, false},
	} {
		if got := routeprobe.MayOthersCommit(c.results); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
