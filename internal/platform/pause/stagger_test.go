package pause_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

func TestCallsAreSpreadOverInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const members = 100
		start := time.Now()
		calls, times := map[int]int{}, map[time.Duration]int{}
		var mu sync.Mutex
		r := pause.NewStagger(time.Second, func(i int) {
			mu.Lock()
			defer mu.Unlock()
			calls[i]++
			times[time.Since(start)]++
		})
		for i := range members {
			r.Add(uint64(i), i)
		}
		var running sync.WaitGroup
		running.Go(r.Run)
		time.Sleep(time.Second)
		synctest.Wait()
		r.Remove(7, 7)
		mu.Lock()
		for i := range members {
			if calls[i] != 1 {
				t.Errorf("%d was called %d times in an interval", i, calls[i])
			}
		}
		for at, n := range times {
			if n != members/20 {
				t.Errorf("%d calls after %v", n, at)
			}
		}
		mu.Unlock()
		time.Sleep(3 * time.Second)
		synctest.Wait()
		r.Stop()
		r.Stop()
		running.Wait()
		if calls[7] != 1 || calls[8] != 4 {
			t.Errorf("got %d calls for the removed member and %d for another", calls[7], calls[8])
		}
	})
}

func TestRunReturnsAfterEarlyStop(t *testing.T) {
	r := pause.NewStagger(time.Hour, func(int) { t.Error("called") })
	r.Add(1, 1)
	r.Stop()
	r.Run()
}

func TestCallSoonCoalescesAndSkipsRemovedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := map[int]int{}
		r := pause.NewStagger(time.Hour, func(i int) { calls[i]++ })
		for i := range 3 {
			r.Add(uint64(i), i)
		}
		r.CallSoon(1)
		r.CallSoon(1)
		r.CallSoon(2)
		r.Remove(2, 2)
		time.Sleep(time.Second)
		synctest.Wait()
		if calls[0] != 0 || calls[1] != 1 || calls[2] != 0 {
			t.Errorf("called: %v", calls)
		}
		r.CallSoon(1)
		time.Sleep(time.Second)
		synctest.Wait()
		if calls[1] != 2 {
			t.Errorf("got %d calls after the second CallSoon, want 2", calls[1])
		}
	})
}

func TestCallsResumeAfterSetWasEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := make(chan int, 10)
		r := pause.NewStagger(time.Second, func(i int) { calls <- i })
		defer r.Stop()
		go r.Run()
		for i := range 3 {
			time.Sleep(time.Minute)
			r.Add(19, i)
			time.Sleep(time.Second)
			synctest.Wait()
			if len(calls) != 1 || <-calls != i {
				t.Fatalf("member %d was not called once in its first interval", i)
			}
			r.Remove(19, i)
		}
	})
}
