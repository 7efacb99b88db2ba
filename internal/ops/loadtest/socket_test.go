package loadtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

func TestLossesAndDuplicatesAreCounted(t *testing.T) {
	l := newLoad(Target{Users: []User{{ID: "alice"}}}, Options{Scenario: Broadcast, Sockets: 2})
	l.conversations[0].acknowledged.Store(4)
	for i, numbers := range [][]int{{1, 2, 3, 4}, {1, 1, 3}} {
		for _, n := range numbers {
			l.sockets[i].take(&nats.Msg{Data: fmt.Appendf(nil, `{"metadata":{"number":%d,"due":0}}`, n)})
		}
	}
	if r := l.report(2 * time.Second); r.Delivered != 6 || r.Lost != 2 || r.Duplicates != 1 || r.DeliveredPerSecond != 3 || r.Clean() {
		t.Errorf("%+v", r)
	}
}
