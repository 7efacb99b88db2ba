package fanout

import (
	"sync"
	"time"
)

// askTogether is how many topics are returned together: what is found in the stream must
// fit into one answer, of 1024 subjects.
const maxTopicsPerQuery = 64

const (
	// maxTurns is in how many parts the topics are checked, one after the other,
	// within CheckEvery: very many do not ask all at once.
	maxCheckBuckets   = 30
	minBucketInterval = 100 * time.Millisecond
)

func bucketCount(interval time.Duration) int {
	return int(max(1, min(interval/minBucketInterval, maxCheckBuckets)))
}

// dueQueue says which feeds are to be checked: when the stream is asked whether it has
// something that did not come. Safe for concurrent use.
type checkQueue struct {
	mu      sync.Mutex // guards what follows and every feed's dueState
	cond    *sync.Cond // something is due, or stopped
	buckets []map[*upstream]struct{}
	added   int         // topics so far
	due     []*upstream // first in, first out; those that are due no more stand in it as well
	stopped bool
}

// dueState is what dueQueue keeps with a feed.
type checkState struct {
	bucket int
	due    bool
}

func newCheckQueue(buckets int) *checkQueue {
	q := &checkQueue{buckets: make([]map[*upstream]struct{}, buckets)}
	q.cond = sync.NewCond(&q.mu)
	for i := range q.buckets {
		q.buckets[i] = map[*upstream]struct{}{}
	}
	return q
}

// enter gives the feed a turn, one after the other.
func (q *checkQueue) add(f *upstream) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f.check.bucket = q.added % len(q.buckets)
	q.added++
	q.buckets[f.check.bucket][f] = struct{}{}
}

// forget takes the feed out.
func (q *checkQueue) remove(f *upstream) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.buckets[f.check.bucket], f)
	f.check.due = false
}

// Turns is in how many parts the feeds are checked, one after the other.
func (q *checkQueue) NumBuckets() int { return len(q.buckets) }

// Soon has the feed checked as soon as possible.
func (q *checkQueue) Schedule(f *upstream) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.scheduleLocked(f)
}

// AllSoon has every feed checked as soon as possible.
func (q *checkQueue) ScheduleAll() {
	for bucket := range q.buckets {
		q.ScheduleBucket(bucket)
	}
}

// TurnSoon has those checked that have their turn.
func (q *checkQueue) ScheduleBucket(bucket int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for f := range q.buckets[bucket] {
		q.scheduleLocked(f)
	}
}

func (q *checkQueue) scheduleLocked(f *upstream) {
	if _, registered := q.buckets[f.check.bucket][f]; !registered || f.check.due {
		return
	}
	f.check.due = true
	q.due = append(q.due, f)
	q.cond.Signal()
}

// Next waits for feeds that are due, and returns some of them. There are none after
// Stop.
func (q *checkQueue) Next() (due []*upstream) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for len(q.due) == 0 && !q.stopped {
			q.cond.Wait()
		}
		if q.stopped {
			return nil
		}
		for len(q.due) > 0 && len(due) < maxTopicsPerQuery {
			f := q.due[0]
			q.due = q.due[1:]
			if f.check.due {
				f.check.due = false
				due = append(due, f)
			}
		}
		if len(due) > 0 {
			return due
		}
	}
}

// Stop has Next return nothing any more.
func (q *checkQueue) Stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped = true
	q.cond.Broadcast()
}
