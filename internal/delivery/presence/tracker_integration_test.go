//go:build integration

package presence_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// This test uses real NATS, to cover the subjects and the permissions in nats.conf.

func TestTwoNodesOnOneServer(t *testing.T) {
	t.Parallel()
	e, _ := startEngine(t)
	opts := presence.Options{Settle: 50 * time.Millisecond, Grace: 300 * time.Millisecond}
	opts.Node = "n1"
	p := startTracker(t, connect(t, e, natsconf.ComponentPresence), opts)
	opts.Node = "n2"
	q := startTracker(t, connect(t, e, natsconf.ComponentPresence), opts)
	testkit.Eventually(t, "both are ready", func() bool {
		return p.Stats().Ready && q.Stats().Ready && p.Stats().Nodes == 2 && q.Stats().Nodes == 2
	})
	fan := connect(t, e, natsconf.ComponentFanout)
	watches := map[status.ConversationID]*watcher{}
	subs := map[status.ConversationID]*nats.Subscription{}
	for i := range 10 {
		c := status.ConversationID(fmt.Sprintf("c%d", i))
		sub, err := fan.SubscribeSync(status.PresenceSubject(c))
		if err != nil {
			t.Fatal(err)
		}
		watches[c], subs[c] = &watcher{}, sub
	}
	if err := fan.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	running := []*presence.Tracker{p, q}
	waitForList := func(want string) {
		t.Helper()
		for c, w := range watches {
			for i, x := range running {
				testkit.Eventually(t, fmt.Sprintf("n%d lists %s in %s", i+1, want, c), func() bool { return fmt.Sprint(users(x.List(c))) == want })
			}
			testkit.Eventually(t, fmt.Sprintf("the watcher of %s sees %s", c, want), func() bool {
				for {
					m, err := subs[c].NextMsg(time.Millisecond)
					if err != nil {
						return len(w.list) == len(p.List(c)) && fmt.Sprint(counts(p.List(c))) == fmt.Sprint(countsOf(w))
					}
					w.apply(t, m.Data)
				}
			})
		}
	}
	for c := range watches {
		p.Join(c, "alice", 1)
	}
	waitForList("[alice:1]")
	for c := range watches {
		q.Join(c, "bob@example.com", 1)
		q.Join(c, "alice", 2)
	}
	waitForList("[alice:2 bob@example.com:1]")
	for c := range watches {
		q.Leave(c, "bob@example.com", 1)
		p.Leave(c, "alice", 1)
	}
	waitForList("[alice:1]")
	if a, b := p.Stats().Announced, q.Stats().Announced; a == 0 || b == 0 {
		t.Errorf("one of the two announced everything: %d, %d", a, b)
	}
	stop(t, q.Stop)
	running = running[:1]
	waitForList("[]")
}

func countsOf(w *watcher) map[status.UserID]int {
	var list []presence.Member
	for _, m := range w.list {
		list = append(list, m)
	}
	return counts(list)
}
