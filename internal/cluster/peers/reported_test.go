package peers

import (
	"maps"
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

func TestDetoursLeadThroughANodeInContactWithBoth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := New(nil, Node{Name: "e1"}, Options{})
		testkit.Must(t, err)
		reports := func(name string, contacts ...string) {
			p.handleHello(helloMessage{Node: Node{Name: name, Stores: true}, Contacts: contacts})
		}
		want := func(when string, detours map[string]string) {
			t.Helper()
			if got := p.Detours(true); !maps.Equal(got, detours) {
				t.Errorf("%s: got %v, want %v", when, got, detours)
			}
		}
		reports("n1", "e1", "n2", "n3")
		reports("n2", "e1", "n1", "n3")
		reports("n3", "e1", "n1", "n2")
		want("all in contact", nil)
		if got := p.Detours(false); !maps.Equal(got, map[string]string{"n1": "n2", "n2": "n1", "n3": "n1"}) {
			t.Errorf("for a cut that is not known yet: %v", got)
		}
		time.Sleep(time.Minute)
		want("isolated", nil)
		reports("n2", "e1", "n1", "n3")
		reports("n3", "e1", "e2", "n1", "n2")
		want("cut from n1, and never in contact with e2", map[string]string{"n1": "n2", "e2": "n3"})
		reports("n2", "e1", "n3")
		reports("n3", "e1", "n2")
		want("both are gone", nil)
	})
}
