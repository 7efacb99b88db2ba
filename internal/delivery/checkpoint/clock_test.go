package checkpoint_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// leftBehind is what a node writes when the tab has left it at place 100, and its clock is
// so much ahead of this one's.
func leftBehind(subject string, ahead time.Duration) *nats.Msg {
	clock := time.Now().Add(ahead)
	m := nats.NewMsg(subject)
	m.Header.Set("Marks-Clock", strconv.FormatInt(clock.UnixMilli(), 10))
	m.Data = fmt.Appendf(nil, `{"u":%q,"n":%q,"v":1,"i":["mkkqe8lf2k7"],"m":{"c1":{"engine":{"a":100,"t":%d}}}}`+"\n",
		tab.User, tab.Name, clock.Add(checkpoint.DefaultOptions().Keep).UnixMilli())
	return m
}

var clocks = map[string]time.Duration{"behind": -time.Hour, "ahead": time.Hour}

func TestATabGoesOnThatComesFromANodeWhoseClockIsWrong(t *testing.T) {
	t.Parallel()
	for name, ahead := range clocks {
		t.Run(name, func(t *testing.T) {
			s := clusterServer(t)
			store := sharing(t, s, "n2")
			n1 := connect(t, s)
			if err := n1.PublishMsg(leftBehind("marks.n1.now", ahead)); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the other node is heard", func() bool { return store.Stats().Keys > 0 })
			wantTaken(t, open(t, store, tab), engineOf(1), 100)
		})
	}
}

func TestWhatANodeHasStoredWhoseClockIsWrongIsReadBack(t *testing.T) {
	t.Parallel()
	for name, ahead := range clocks {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			if _, err := s.connect().RequestMsg(leftBehind("marks.n2", ahead), testkit.WaitLimit); err != nil {
				t.Fatal(err)
			}
			store, _ := s.process(checkpoint.Options{})
			wantTaken(t, open(t, store, tab), engineOf(1), 100)
		})
	}
}
