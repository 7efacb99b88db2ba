package fanout

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Next must keep waiting, because an empty result would end the check loop.
func TestCheckQueueSkipsRemovedUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newCheckQueue(1)
		removed, kept := &upstream{}, &upstream{}
		q.add(removed)
		q.add(kept)
		q.Schedule(removed)
		q.remove(removed)
		got := make(chan []*upstream, 1)
		go func() { got <- q.Next() }()
		synctest.Wait()
		if len(got) != 0 {
			t.Fatalf("returned %d", len(<-got))
		}
		q.Schedule(kept)
		if due := <-got; !slices.Equal(due, []*upstream{kept}) {
			t.Errorf("returned %v", due)
		}
	})
}

func TestCheckQueueSpreadsTopicsOverBuckets(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		interval time.Duration
		buckets  int
	}{
		{30 * time.Second, 30}, {time.Hour, 30}, {time.Second, 10}, {250 * time.Millisecond, 2}, {time.Millisecond, 1},
	} {
		q := newCheckQueue(bucketCount(c.interval))
		if len(q.buckets) != c.buckets {
			t.Errorf("%v: %d turns", c.interval, len(q.buckets))
		}
		var all []*upstream
		for range 1000 {
			all = append(all, &upstream{})
			q.add(all[len(all)-1])
		}
		for i := range q.buckets {
			q.ScheduleBucket(i)
			if n := len(q.due); n < 1000/c.buckets || n > 1000/c.buckets+1 {
				t.Errorf("%v: %d topics in bucket %d", c.interval, n, i)
			}
			for n := len(q.due); n > 0; {
				batch := len(q.Next())
				if batch != min(n, maxTopicsPerQuery) {
					t.Fatalf("%v: Next returned %d of %d", c.interval, batch, n)
				}
				n -= batch
			}
		}
		q.Schedule(all[3])
		q.Schedule(all[3])
		q.remove(all[4])
		q.Schedule(all[4])
		if due := q.due; len(due) != 1 || !slices.Equal(q.Next(), all[3:4]) {
			t.Errorf("%v: due %v", c.interval, q.due)
		}
		q.Stop()
		if q.Next() != nil {
			t.Errorf("%v: Next returned topics after Stop", c.interval)
		}
	}
}
