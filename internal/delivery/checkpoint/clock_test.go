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

// skewedRecordMessage returns the message that a 0.9 node writes after the tab has disconnected at
// sequence 100, if that node's clock is ahead by skew.
func skewedRecordMessage(subject string, skew time.Duration) *nats.Msg {
	clock := time.Now().Add(skew)
	m := nats.NewMsg(subject)
	m.Header.Set("Marks-Clock", strconv.FormatInt(clock.UnixMilli(), 10))
	m.Data = fmt.Appendf(nil, `{"u":%q,"n":%q,"v":1,"i":["mkkqe8lf2k7"],"m":{"c1":{"engine":{"a":100,"t":%d}}}}`+"\n",
		tabKey.User, tabKey.Name, clock.Add(2*time.Minute).UnixMilli())
	return m
}

var clockSkews = map[string]time.Duration{"behind": -time.Hour, "ahead": time.Hour}

func TestResumeFromNodeWithClockSkew(t *testing.T) {
	t.Parallel()
	for name, skew := range clockSkews {
		t.Run(name, func(t *testing.T) {
			s := clusterServer(t)
			store := startClusterStore(t, s, "n2")
			n1 := connect(t, s)
			if err := n1.PublishMsg(skewedRecordMessage("marks.n1.now", skew)); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the other node's record has arrived", func() bool { return store.Stats().Keys > 0 })
			wantResumesFrom(t, mustOpen(t, store, tabKey), engineSubject(1), 100)
		})
	}
}

func TestLoadFromNodeWithClockSkew(t *testing.T) {
	t.Parallel()
	for name, skew := range clockSkews {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			if _, err := s.connect().RequestMsg(skewedRecordMessage("marks.n2", skew), testkit.WaitLimit); err != nil {
				t.Fatal(err)
			}
			store, _ := s.startNode(checkpoint.Options{})
			wantResumesFrom(t, mustOpen(t, store, tabKey), engineSubject(1), 100)
		})
	}
}
