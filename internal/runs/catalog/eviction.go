package catalog

import (
	"container/heap"
	"slices"
	"time"
)

// evictionCandidate is a conversation's state while an eviction is planned.
type evictionCandidate struct {
	in         *conversation
	bytes      int64
	considered int // how many of its runs, by start time
}

// candidateHeap is a heap with the largest conversation first.
type candidateHeap []evictionCandidate

func (h candidateHeap) Len() int { return len(h) }

func (h candidateHeap) Less(i, j int) bool { return h[i].bytes > h[j].bytes }

func (h candidateHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *candidateHeap) Push(v any) { *h = append(*h, v.(evictionCandidate)) }

func (h *candidateHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// PlanEviction returns the ended runs to evict: each is the oldest of the conversation that holds the
// most at that point. Users may still be reading a run that has just ended, so it comes after all
// older ones, and a run that is referred to comes last. Neither applies while its conversation
// exceeds its share. It also drops the runs that earlier evictions have deleted from the list for expiry.
func (x *Catalog) PlanEviction(now time.Time) []*Entry {
	excess := x.bytes - x.percent(evictTargetPercent)
	candidates := x.evictionCandidates()
	heap.Init(&candidates)
	var chosen, recent, referenced []*Entry
	deleted := map[*Entry]bool{} // the chosen parents that take their steps with them
	choose := func(e *Entry) (freed int64) {
		freed = e.evictable()
		if e.steps != nil && !e.KeepsRecord() {
			deleted[e] = true
		}
		chosen = append(chosen, e)
		excess -= freed
		return freed
	}
	for len(candidates) > 0 && excess > 0 {
		if candidates[0].considered == len(candidates[0].in.order) {
			heap.Pop(&candidates)
			continue
		}
		e := candidates[0].in.order[candidates[0].considered]
		candidates[0].considered++
		overShare := candidates[0].bytes > x.share(x.percent(evictAbovePercent))
		switch {
		case deleted[e.parent], e.evictable() == 0:
		case !overShare && x.isReferenced(e, now):
			referenced = append(referenced, e)
		case e.pastRetryWindow || overShare:
			candidates[0].bytes -= choose(e)
			heap.Fix(&candidates, 0)
		default:
			recent = append(recent, e)
		}
	}
	for rest := append(recent, referenced...); len(rest) > 0 && excess > 0; rest = rest[1:] {
		choose(rest[0])
	}
	x.ended = slices.DeleteFunc(x.ended, func(e *Entry) bool { return e.Deleted })
	return chosen
}

// evictionCandidates returns the conversations in which an eviction may free storage.
func (x *Catalog) evictionCandidates() candidateHeap {
	var spareBelow int64 // conversations below this size are skipped
	if x.bytes-x.pinned < x.percent(minEvictablePercent) && x.limit-x.bytes > minShare {
		spareBelow = x.mean()
	}
	var h candidateHeap
	for _, in := range x.conversations {
		if in.bytes > in.pinned && in.bytes >= spareBelow {
			h = append(h, evictionCandidate{in: in, bytes: in.bytes})
		}
		x.opts.Yield()
	}
	return h
}

// evictable returns the storage that an eviction of the run frees.
func (e *Entry) evictable() int64 {
	u := e.usage()
	if e.KeepsRecord() {
		return min(u.bytes-u.pinned, e.textSize)
	}
	for _, step := range e.Steps() {
		u.bytes += step.size
	}
	return u.bytes
}
