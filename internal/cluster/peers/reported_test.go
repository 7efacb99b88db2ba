package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestSilentNodeIsKeptWhileDataNodesReportIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := New(nil, Node{Name: "e1"}, Options{})
		testkit.Must(t, err)
		dataNodeReports := func(names ...string) {
			p.handleHello(helloMessage{Node: Node{Name: "n1", Stores: true}, Contacts: names})
		}
		want := func(when string, known, reported int) {
			t.Helper()
			p.pruneSilent()
			if len(p.Others()) != known || len(p.Reported()) != reported {
				t.Errorf("%s: known %v, reported %v", when, p.Others(), p.Reported())
			}
		}
		p.handleHello(helloMessage{Node: Node{Name: "e2"}})
		dataNodeReports("e1", "e2")
		time.Sleep(2 * time.Hour)
		want("isolated", 2, 0)
		dataNodeReports("e1", "e2")
		want("apart from the edge", 2, 1)
		dataNodeReports("e1", "e3")
		want("one edge is gone, and another was never in contact", 1, 1)
		p.handleBye("e3")
		want("after a bye", 1, 0)
	})
}
