package checkpoint_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// What a SUB gets, as described by subscribe.
const (
	missed           = "after 100"
	historyAndMissed = "history, and after 100"
	historyOnly      = "history"
)

// leavePage closes a page with subscriptions to one subject, whose ids count from 1.
func leavePage(nodes checkpoint.Nodes, subscriptions int) {
	h := nodes["n1"].Open(tabKey)
	cp := checkpoint.Checkpoint{Place: streampos.Position{After: 100}, Subscriptions: int32(subscriptions), HighestID: uint32(subscriptions)}
	h.Set(map[string]checkpoint.Checkpoint{engineSubject(1): cp})
	h.Close()
	nodes.Broadcast("n1")
}

func reconnectPage(s *checkpoint.Store, roundTrip time.Duration) *checkpoint.Holder {
	h := s.Open(tabKey)
	h.ExpectHistory(roundTrip)
	return h
}

func subscribe(t *testing.T, h *checkpoint.Holder, id uint32, want string) {
	t.Helper()
	got := historyOnly
	if cp, ok := h.TakeFor(checkpoint.Request{Subject: engineSubject(1), ID: id, ReceivedAt: time.Now()}); ok {
		got = fmt.Sprint("after ", cp.Place.After)
		if cp.AtHistoryStart {
			got = "history, and " + got
		}
	}
	if got != want {
		t.Errorf("SUB %d gets %q, want %q", id, got, want)
	}
}

func TestSubscriptionThatMayBeNewGetsHistory(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		roundTrip, blocked, delay time.Duration
		id                        uint32
		want                      string
	}{
		"resubscribe":                {id: 1, want: missed},
		"on a slow link":             {roundTrip: 2 * time.Second, delay: 2 * time.Second, id: 1, want: missed},
		"behind a slow subscription": {blocked: 15 * time.Second, id: 1, want: missed},
		"opened while offline":       {id: 2, want: historyAndMissed},
		"after 1 s":                  {delay: time.Second, id: 1, want: historyAndMissed},
		"after 10 s":                 {delay: 10 * time.Second, id: 1, want: historyAndMissed},
		"after 130 s":                {delay: 130 * time.Second, id: 1, want: historyAndMissed},
	} {
		for _, node := range []string{"n1", "n2"} {
			t.Run(name+"/"+node, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					nodes := threeNodes(t)
					leavePage(nodes, 1)
					h := reconnectPage(nodes[node], c.roundTrip)
					blockedAt := time.Now()
					time.Sleep(c.blocked)
					h.Blocked(blockedAt)
					time.Sleep(c.delay)
					subscribe(t, h, c.id, c.want)
				})
			})
		}
	}
}

func TestOneOfTwoViewsOfSubjectIsReopened(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes(t)
		leavePage(nodes, 2)
		h := reconnectPage(nodes["n2"], 0)
		subscribe(t, h, 1, missed)
		time.Sleep(time.Second)
		subscribe(t, h, 2, historyAndMissed)
		subscribe(t, h, 3, historyOnly)
	})
}

func TestViewIsReopenedOnLaterConnection(t *testing.T) {
	t.Parallel()
	// A connection that fails at once says nothing about the view.
	for lifetime, want := range map[time.Duration]string{5 * time.Second: missed, time.Minute: historyAndMissed} {
		synctest.Test(t, func(t *testing.T) {
			nodes := threeNodes(t)
			leavePage(nodes, 1)
			reconnectPage(nodes["n2"], 0)
			time.Sleep(lifetime)
			nodes.Write("n2")
			subscribe(t, reconnectPage(nodes["n3"], 0), 1, want)
		})
	}
}

func TestLateResubscribeGetsNothingOlderThanItsHistory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		visit{began: 100, acknowledged: 50}.make(s)
		h := reconnectPage(s, 0)
		time.Sleep(time.Second)
		subscribe(t, h, 1, historyAndMissed)
	})
}
