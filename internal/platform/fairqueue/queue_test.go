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

func TestUsersTakeTurnsHoweverLongTheirLines(t *testing.T) {
	all := fairqueue.New[status.UserID](fairqueue.Bounds{Places: 1, UserPlaces: 1, Entered: 1000, UserEntered: 100})
	var order []string
	line := func(u status.UserID, n int) {
		for i := range n {
			if all.Enter(u) != fairqueue.Fits {
				t.Fatal("refused")
			}
			all.Await(u, func() { order = append(order, fmt.Sprint(u, i)) })
		}
	}
	line("a", 6)
	line("b", 2)
	line("c", 1)
	for i := 0; i < len(order); i++ {
		u := status.UserID(order[i][:1])
		all.End(u, 0)
		all.Leave(u)
	}
	if got, want := strings.Join(order, " "), "a0 b0 c0 a1 b1 a2 a3 a4 a5"; got != want {
		t.Errorf("the order is %q, want %q", got, want)
	}
	if n := all.Known(); n != 0 {
		t.Errorf("%d users are remembered", n)
	}
}

func TestAUserRestsWhileOthersHaveThePlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := fairqueue.New[status.UserID](fairqueue.Bounds{Places: 2, UserPlaces: 1, Entered: 100, UserEntered: 100})
		var order []string
		began := time.Now()
		for _, u := range []status.UserID{"a", "a", "a", "b"} {
			all.Enter(u)
			all.Await(u, func() { order = append(order, fmt.Sprint(u, " ", time.Since(began))) })
		}
		all.End("a", 10*time.Millisecond)
		all.End("b", 0)
		time.Sleep(20 * time.Millisecond)
		synctest.Wait()
		if want := []string{"a 0s", "b 0s", "a 10ms"}; !slices.Equal(order, want) {
			t.Errorf("got %v, want %v", order, want)
		}
	})
}

func TestWhoHasStoppedWaitingTakesNoPlace(t *testing.T) {
	all := fairqueue.New[status.UserID](fairqueue.Bounds{Places: 1, UserPlaces: 1, Entered: 100, UserEntered: 2})
	for _, u := range []status.UserID{"a", "a", "b"} {
		all.Enter(u)
	}
	if all.Enter("a") == fairqueue.Fits {
		t.Error("one too many of a")
	}
	all.Await("a", func() {})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := all.Begin(ctx, "a", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	given := false
	abandon := all.Await("b", func() { given = true })
	all.End("a", 0)
	if !given || abandon() {
		t.Error("the place was not given to who waits")
	}
	all.End("b", 0)
	for _, u := range []status.UserID{"a", "a", "b"} {
		all.Leave(u)
	}
	if n := all.Known(); n != 0 {
		t.Errorf("%d users are remembered", n)
	}
}

// Whatever happens: no more places than there are, none unused that somebody could have,
// and nobody waits while others are served twice.
func TestTurnsKeepTheirBoundsAndForgetNobody(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			places, userPlaces, userEntered := 1+r.IntN(4), 1+r.IntN(3), 1+r.IntN(5)
			all := fairqueue.New[status.UserID](fairqueue.Bounds{Places: places, UserPlaces: userPlaces, Entered: 12, UserEntered: userEntered})
			var mu sync.Mutex // guards what follows
			placed, entered := map[status.UserID]int{}, map[status.UserID]int{}
			done, came := 0, 0
			for range 60 {
				u := status.UserID(fmt.Sprint("u", r.IntN(5)))
				patience, work, rest := time.Duration(1+r.IntN(40)), time.Duration(r.IntN(10)), time.Duration(r.IntN(4))
				if all.Enter(u) != fairqueue.Fits {
					continue
				}
				mu.Lock()
				if entered[u]++; entered[u] > userEntered {
					t.Errorf("%d of a user, %d may be", entered[u], userEntered)
				}
				came++
				mu.Unlock()
				go func() { // ends before the bubble does
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					defer cancel()
					if all.Begin(ctx, u, nil) == nil {
						mu.Lock()
						placed[u]++
						sum := 0
						for _, n := range placed {
							sum += n
						}
						if placed[u] > userPlaces || sum > places {
							t.Errorf("%v have places, %d may, %d of a user", placed, places, userPlaces)
						}
						mu.Unlock()
						time.Sleep(work)
						mu.Lock()
						placed[u]--
						mu.Unlock()
						all.End(u, rest)
					}
					mu.Lock()
					entered[u]--
					done++
					mu.Unlock()
					all.Leave(u)
				}()
				time.Sleep(time.Duration(r.IntN(3)))
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if done != came || all.Known() != 0 {
				t.Errorf("%d of %d have ended, %d users are remembered", done, came, all.Known())
			}
		})
	}
}
