package loadtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

func numbered(n int) *nats.Msg {
	return &nats.Msg{Data: fmt.Appendf(nil, `{"metadata":{"number":%d,"due":0}}`, n)}
}

func TestReportCountsLossDespiteUnacknowledgedDelivery(t *testing.T) {
	l := newLoad(Target{Users: []User{{ID: "alice"}}}, Options{Scenario: Private, Sockets: 1})
	l.conversations[0].sent, l.conversations[0].failed = 7, []int{2, 4, 7}
	for _, n := range []int{1, 2, 5} {
		l.sockets[0].handleStatus(numbered(n))
	}
	if lost := l.report(time.Second).Lost; lost != 2 {
		t.Errorf("%d lost, want statuses 3 and 6", lost)
	}
}

func TestReportCountsLossesAndDuplicates(t *testing.T) {
	l := newLoad(Target{Users: []User{{ID: "alice"}}}, Options{Scenario: Broadcast, Sockets: 2})
	l.conversations[0].sent = 4
	for i, numbers := range [][]int{{1, 2, 3, 4}, {1, 1, 3}} {
		for _, n := range numbers {
			l.sockets[i].handleStatus(numbered(n))
		}
	}
	if r := l.report(2 * time.Second); r.Delivered != 6 || r.Lost != 2 || r.Duplicates != 1 || r.DeliveredPerSecond != 3 || r.Clean() {
		t.Errorf("%+v", r)
	}
}
