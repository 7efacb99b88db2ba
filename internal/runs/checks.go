package runs

import (
	"container/heap"
	"time"
)

// checkQueue orders runs by the time at which they may need an event, so that idle runs cost nothing.
// A check may come early: a heartbeat postpones a timeout without touching the queue. It is guarded by
// table.mu.
type checkQueue []*run

// plannedCheck is a run's position in the checkQueue.
type plannedCheck struct {
	at     time.Time
	index  int
	queued bool
}

// add plans a check of the run, unless an earlier one is planned.
func (q *checkQueue) add(r *run, at time.Time) {
	switch {
	case !r.check.queued:
		r.check.at = at
		heap.Push(q, r)
	case at.Before(r.check.at):
		r.check.at = at
		heap.Fix(q, r.check.index)
	}
}

// takeBefore removes and returns the first run if its check is planned before a time, or else nil.
func (q *checkQueue) takeBefore(t time.Time) *run {
	if len(*q) == 0 || !(*q)[0].check.at.Before(t) {
		return nil
	}
	return heap.Pop(q).(*run)
}

func (q checkQueue) Len() int { return len(q) }

func (q checkQueue) Less(i, j int) bool { return q[i].check.at.Before(q[j].check.at) }

func (q checkQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].check.index = i
	q[j].check.index = j
}

func (q *checkQueue) Push(v any) {
	r := v.(*run)
	r.check.index = len(*q)
	r.check.queued = true
	*q = append(*q, r)
}

func (q *checkQueue) Pop() any {
	last := len(*q) - 1
	r := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	r.check.queued = false
	return r
}
