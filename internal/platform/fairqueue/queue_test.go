package fairqueue_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/status"
)

func TestSlotsAreAssignedRoundRobin(t *testing.T) {
	q := fairqueue.New[status.UserID](fairqueue.Limits{Slots: 1, SlotsPerUser: 1, Requests: 1000, RequestsPerUser: 100})
	var order []string
	enqueue := func(u status.UserID, n int) {
		for i := range n {
			if q.Enter(u) != fairqueue.Admitted {
				t.Fatal("refused")
			}
			q.AcquireFunc(u, func() { order = append(order, fmt.Sprint(u, i)) })
		}
	}
	enqueue("a", 6)
	enqueue("b", 2)
	enqueue("c", 1)
	for i := 0; i < len(order); i++ {
		u := status.UserID(order[i][:1])
		q.Release(u, 0)
		q.Leave(u)
	}
	if got, want := strings.Join(order, " "), "a0 b0 c0 a1 b1 a2 a3 a4 a5"; got != want {
		t.Errorf("the order is %q, want %q", got, want)
	}
	if n := q.NumUsers(); n != 0 {
		t.Errorf("got %d leftover users, want 0", n)
	}
}

func TestCooldownDelaysOnlySameUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := fairqueue.New[status.UserID](fairqueue.Limits{Slots: 2, SlotsPerUser: 1, Requests: 100, RequestsPerUser: 100})
		var order []string
		startedAt := time.Now()
		for _, u := range []status.UserID{"a", "a", "a", "b"} {
			q.Enter(u)
			q.AcquireFunc(u, func() { order = append(order, fmt.Sprint(u, " ", time.Since(startedAt))) })
		}
		q.Release("a", 10*time.Millisecond)
		q.Release("b", 0)
		time.Sleep(20 * time.Millisecond)
		synctest.Wait()
		if want := []string{"a 0s", "b 0s", "a 10ms"}; !slices.Equal(order, want) {
			t.Errorf("got %v, want %v", order, want)
		}
	})
}

func TestCanceledWaiterTakesNoSlot(t *testing.T) {
	q := fairqueue.New[status.UserID](fairqueue.Limits{Slots: 1, SlotsPerUser: 1, Requests: 100, RequestsPerUser: 2})
	for _, u := range []status.UserID{"a", "a", "b"} {
		q.Enter(u)
	}
	if q.Enter("a") == fairqueue.Admitted {
		t.Error("user a exceeded the request limit")
	}
	q.AcquireFunc("a", func() {})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := q.Acquire(ctx, "a", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	assigned := false
	abandon := q.AcquireFunc("b", func() { assigned = true })
	q.Release("a", 0)
	if !assigned || abandon() {
		t.Error("the waiter did not get the slot")
	}
	q.Release("b", 0)
	for _, u := range []status.UserID{"a", "a", "b"} {
		q.Leave(u)
	}
	if n := q.NumUsers(); n != 0 {
		t.Errorf("got %d leftover users, want 0", n)
	}
}

// Under random load, the limits are never exceeded, every request finishes and no user state is
// left over.
func TestQueueKeepsLimitsUnderRandomLoad(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			slots, slotsPerUser, requestsPerUser := 1+r.IntN(4), 1+r.IntN(3), 1+r.IntN(5)
			q := fairqueue.New[status.UserID](fairqueue.Limits{Slots: slots, SlotsPerUser: slotsPerUser, Requests: 12, RequestsPerUser: requestsPerUser})
			var mu sync.Mutex // guards the variables below
			active, entered := map[status.UserID]int{}, map[status.UserID]int{}
			done, admitted := 0, 0
			for range 60 {
				u := status.UserID(fmt.Sprint("u", r.IntN(5)))
				timeout, work, cooldown := time.Duration(1+r.IntN(40)), time.Duration(r.IntN(10)), time.Duration(r.IntN(4))
				if q.Enter(u) != fairqueue.Admitted {
					continue
				}
				mu.Lock()
				entered[u]++
				if entered[u] > requestsPerUser {
					t.Errorf("a user has %d requests, want at most %d", entered[u], requestsPerUser)
				}
				admitted++
				mu.Unlock()
				go func() { // exits before the synctest bubble does
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					if q.Acquire(ctx, u, nil) == nil {
						mu.Lock()
						active[u]++
						sum := 0
						for _, n := range active {
							sum += n
						}
						if active[u] > slotsPerUser || sum > slots {
							t.Errorf("active slots %v, want at most %d in total and %d per user", active, slots, slotsPerUser)
						}
						mu.Unlock()
						time.Sleep(work)
						mu.Lock()
						active[u]--
						mu.Unlock()
						q.Release(u, cooldown)
					}
					mu.Lock()
					entered[u]--
					done++
					mu.Unlock()
					q.Leave(u)
				}()
				time.Sleep(time.Duration(r.IntN(3)))
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if done != admitted || q.NumUsers() != 0 {
				t.Errorf("%d of %d finished, %d leftover users", done, admitted, q.NumUsers())
			}
		})
	}
}

func TestCrowdLeavesHalfOfQueueToOthers(t *testing.T) {
	limits := fairqueue.Limits{Slots: 1, SlotsPerUser: 1, Requests: 100, RequestsPerUser: 2}
	q := fairqueue.NewWithCrowds(limits, func(u string) bool { return u != "alice" })
	enter := func(u string) (n int) {
		for q.Enter(u) == fairqueue.Admitted {
			n++
		}
		return n
	}
	if got := [3]int{enter("crowd"), enter("another crowd"), enter("alice")}; got != [3]int{50, 2, 2} {
		t.Errorf("admitted %v", got)
	}
}
