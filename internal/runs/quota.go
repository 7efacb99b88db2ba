package runs

import (
	"container/heap"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

// All conversations share Options.StorageBytes. When it runs low, the conversations that use
// the most are the first to have writes rejected and ended runs evicted.

// Thresholds, as percentages of the limit.
const (
	rejectAbovePercent = 80
	evictAbovePercent  = 90
	evictTargetPercent = 89
	// Above evictionLagPercent, eviction is not keeping up.
	evictionLagPercent = 95
	// If eviction can free less than minEvictablePercent, the shortage is caused by open runs,
	// and small conversations keep their ended ones.
	minEvictablePercent = 20
)

const (
	// minShare is the storage that every conversation may use until the limit is reached.
	minShare = 32 << 10
	// retryWindow is how long eviction leaves the record of an ended run, so that a retried
	// request neither fails nor starts the run again.
	retryWindow = 10 * time.Minute
	logInterval = time.Minute
)

// usage is the storage used by a set of runs.
type usage struct {
	bytes  int64
	pinned int64 // the part that eviction cannot free
}

func (u *usage) add(other usage, sign int64) {
	u.bytes, u.pinned = u.bytes+sign*other.bytes, u.pinned+sign*other.pinned
}

func (e *entry) usage() usage {
	switch {
	case e.deleted:
		return usage{}
	case !e.state.Ended(), !e.pastRetryWindow && e.textSize < runOverhead:
		return usage{e.size, e.size}
	case !e.pastRetryWindow:
		return usage{e.size, e.size - e.textSize}
	}
	return usage{e.size, 0}
}

// update applies a change to an entry and adjusts the totals.
func (x *index) update(e *entry, change func()) {
	before := e.usage()
	change()
	difference := e.usage()
	if difference.add(before, -1); difference != (usage{}) {
		x.usage.add(difference, 1)
		x.conversations[e.c].add(difference, 1)
	}
}

func (x *index) resizeRecord(e *entry, by int) {
	x.update(e, func() { e.size += int64(by) })
}

func (x *index) resizeText(e *entry, by int) {
	x.update(e, func() { e.size, e.textSize = e.size+int64(by), e.textSize+int64(by) })
}

func (x *index) percent(n int64) int64 { return x.limit * n / 100 }

func (x *index) mean() int64 { return x.bytes / int64(max(len(x.conversations), 1)) }

// share returns the storage that one conversation may use, given the total in use: a tenth of
// the limit at 80%, and a fortieth at 90%. It shrinks faster than the free space, so that a
// series of large conversations leaves space for small ones.
func (x *index) share(used int64) int64 {
	free := float64(max(x.limit-used, 0))
	return max(int64(2.5*free*free/float64(x.limit)), minShare)
}

// admit returns an error unless the conversation may store the additional bytes. The caller
// must hold mu.
func (o *owner) admit(c status.ConversationID, bytes int) *status.Error {
	used, held := o.bytes+int64(bytes), int64(0)
	if used <= o.percent(rejectAbovePercent) {
		return nil
	}
	if in := o.conversations[c]; in != nil {
		if held = in.pinned; used > o.percent(evictionLagPercent) && in.bytes >= o.mean() {
			held = in.bytes
		}
	}
	if used <= o.limit && held+int64(bytes) <= o.share(used) {
		return nil
	}
	o.counts.refused.Add(1)
	if time.Since(o.rejectionLoggedAt) > logInterval {
		o.rejectionLoggedAt = time.Now()
		o.deps.Logger.Warn("run storage is nearly full; refusing writes of the conversations that hold the most: end runs, or raise runs.storage",
			"conversation", string(c), "conversation_bytes", held, "bytes", o.bytes, "limit", o.limit)
	}
	return status.ErrUnavailable.Withf("the storage for runs is full (runs.storage), and conversation %q holds %d bytes: end its runs, or retry later with the same id", c, held)
}

// evictionCandidate is a conversation's state while an eviction is planned.
type evictionCandidate struct {
	bytes int64
	runs  []*entry // not yet considered, by start time
}

// candidateHeap is a heap with the largest conversation first.
type candidateHeap []evictionCandidate

func (h candidateHeap) Len() int           { return len(h) }
func (h candidateHeap) Less(i, j int) bool { return h[i].bytes > h[j].bytes }
func (h candidateHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *candidateHeap) Push(v any)        { *h = append(*h, v.(evictionCandidate)) }

func (h *candidateHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// victims returns the ended runs to evict: each is the oldest of the conversation that holds the
// most at that point. Users may still be reading a run that has just ended, so it comes after all
// older ones, unless its conversation exceeds its share.
func (x *index) victims() []*entry {
	excess := x.bytes - x.percent(evictTargetPercent)
	var spareBelow int64 // conversations below this size are skipped
	if x.bytes-x.pinned < x.percent(minEvictablePercent) && x.limit-x.bytes > minShare {
		spareBelow = x.mean()
	}
	var h candidateHeap
	for _, in := range x.conversations {
		if in.bytes > in.pinned && in.bytes >= spareBelow {
			h = append(h, evictionCandidate{in.bytes, in.order})
		}
	}
	heap.Init(&h)
	var chosen, recent []*entry
	choose := func(e *entry) (freed int64) {
		u := e.usage()
		chosen, excess = append(chosen, e), excess-u.bytes+u.pinned
		return u.bytes - u.pinned
	}
	for len(h) > 0 && excess > 0 {
		if len(h[0].runs) == 0 {
			heap.Pop(&h)
			continue
		}
		e := h[0].runs[0]
		h[0].runs = h[0].runs[1:]
		switch u := e.usage(); {
		case u.bytes == u.pinned:
		case e.pastRetryWindow || h[0].bytes > x.share(x.percent(evictAbovePercent)):
			h[0].bytes -= choose(e)
			heap.Fix(&h, 0)
		default:
			recent = append(recent, e)
		}
	}
	for ; len(recent) > 0 && excess > 0; recent = recent[1:] {
		choose(recent[0])
	}
	x.ended = slices.DeleteFunc(x.ended, func(e *entry) bool { return e.deleted }) // deleted by earlier evictions
	return chosen
}
