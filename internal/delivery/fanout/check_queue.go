package fanout

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

// maxTopicsPerQuery limits the topics in one query to the stream, whose reply can list at most
// 1024 subjects.
const maxTopicsPerQuery = 64

const (
	// maxCheckBuckets limits the number of buckets over which periodic checks are spread within
	// CheckEvery, so that the topics do not all query the stream at once.
	maxCheckBuckets   = 30
	minBucketInterval = 100 * time.Millisecond
)

func bucketCount(interval time.Duration) int {
	return int(max(1, min(interval/minBucketInterval, maxCheckBuckets)))
}

// checkQueue schedules the upstreams whose topics should be compared with the stream to find
// lost statuses. It is safe for concurrent use.
type checkQueue struct {
	mu      sync.Mutex // guards the fields below and every upstream's checkState
	cond    *sync.Cond // signaled when a check is due, and on Stop
	buckets []map[*upstream]struct{}
	added   int         // total number of upstreams ever added
	due     []*upstream // FIFO; may contain entries that are no longer due
	stopped bool

	epoch      string                 // the stream's epoch at the last call of takeUnverified
	unverified map[*upstream]struct{} // new upstreams whose epoch has not been checked
}

// checkState is the per-upstream state of a checkQueue.
type checkState struct {
	conversation status.ConversationID // constant after add
	bucket       int
	due          bool
}

func newCheckQueue(buckets int) *checkQueue {
	q := &checkQueue{buckets: make([]map[*upstream]struct{}, buckets), unverified: map[*upstream]struct{}{}}
	q.cond = sync.NewCond(&q.mu)
	for i := range q.buckets {
		q.buckets[i] = map[*upstream]struct{}{}
	}
	return q
}

// add assigns the upstream to a bucket, round-robin.
func (q *checkQueue) add(f *upstream) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f.check.bucket = q.added % len(q.buckets)
	f.check.conversation, _ = status.ConversationOf(f.key.subject)
	q.added++
	q.buckets[f.check.bucket][f] = struct{}{}
}

// remove unregisters the upstream and cancels its pending check.
func (q *checkQueue) remove(f *upstream) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.buckets[f.check.bucket], f)
	delete(q.unverified, f)
	f.check.due = false
}

// NumBuckets returns the number of buckets over which periodic checks are spread.
func (q *checkQueue) NumBuckets() int { return len(q.buckets) }

// Len returns the number of upstreams in all buckets.
func (q *checkQueue) Len() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, bucket := range q.buckets {
		n += len(bucket)
	}
	return n
}

// Bucket returns the upstreams in the bucket.
func (q *checkQueue) Bucket(bucket int) []*upstream {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.AppendSeq(make([]*upstream, 0, len(q.buckets[bucket])), maps.Keys(q.buckets[bucket]))
}

// addUnverified queues a check of a new upstream's epoch.
func (q *checkQueue) addUnverified(f *upstream) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unverified[f] = struct{}{}
}

// takeUnverified returns the upstreams that have opened since the last call, and whether the
// stream's epoch has changed since then.
func (q *checkQueue) takeUnverified(epoch string) (opened []*upstream, changed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for f := range q.unverified {
		if f.IsOpen() {
			delete(q.unverified, f)
			if f.Err() == nil {
				opened = append(opened, f)
			}
		}
	}
	changed = q.epoch != epoch
	q.epoch = epoch
	return opened, changed
}

// Schedule queues a check of the upstream.
func (q *checkQueue) Schedule(f *upstream) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.scheduleLocked(f)
}

// ScheduleAll queues a check of every upstream.
func (q *checkQueue) ScheduleAll() {
	for bucket := range q.buckets {
		q.ScheduleBucket(bucket)
	}
}

// ScheduleBucket queues a check of every upstream in the bucket.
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

// Next blocks until checks are due and returns up to maxTopicsPerQuery upstreams. It returns
// nil after Stop.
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

// Stop makes pending and future calls of Next return nil.
func (q *checkQueue) Stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped = true
	q.cond.Broadcast()
}
