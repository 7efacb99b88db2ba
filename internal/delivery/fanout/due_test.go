package fanout

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Who waited returned with nothing, and asked for nothing any more.
func TestWhoIsDueNoMoreIsNotReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newDueQueue(1)
		left, stays := &feed{}, &feed{}
		q.enter(left)
		q.enter(stays)
		q.Soon(left)
		q.forget(left)
		got := make(chan []*feed, 1)
		go func() { got <- q.Next() }()
		synctest.Wait()
		if len(got) != 0 {
			t.Fatalf("returned %d", len(<-got))
		}
		q.Soon(stays)
		if due := <-got; !slices.Equal(due, []*feed{stays}) {
			t.Errorf("returned %v", due)
		}
	})
}

func TestTopicsHaveTheirTurnsOneAfterTheOther(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		every time.Duration
		turns int
	}{
		{30 * time.Second, 30}, {time.Hour, 30}, {time.Second, 10}, {250 * time.Millisecond, 2}, {time.Millisecond, 1},
	} {
		q := newDueQueue(turnsIn(c.every))
		if len(q.turns) != c.turns {
			t.Errorf("%v: %d turns", c.every, len(q.turns))
		}
		var all []*feed
		for range 1000 {
			all = append(all, &feed{})
			q.enter(all[len(all)-1])
		}
		for i := range q.turns {
			q.TurnSoon(i)
			if n := len(q.due); n < 1000/c.turns || n > 1000/c.turns+1 {
				t.Errorf("%v: %d topics in turn %d", c.every, n, i)
			}
			for n := len(q.due); n > 0; {
				some := len(q.Next())
				if some != min(n, askTogether) {
					t.Fatalf("%v: %d of %d are asked for together", c.every, some, n)
				}
				n -= some
			}
		}
		q.Soon(all[3])
		q.Soon(all[3])
		q.forget(all[4])
		q.Soon(all[4])
		if due := q.due; len(due) != 1 || !slices.Equal(q.Next(), all[3:4]) {
			t.Errorf("%v: due %v", c.every, q.due)
		}
		q.Stop()
		if q.Next() != nil {
			t.Errorf("%v: due after stop", c.every)
		}
	}
}
