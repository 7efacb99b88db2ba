package streams

import (
	"cmp"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

// sample is one stored status that stands for the statuses around it.
type sample struct {
	seq    uint64
	stored time.Time
	weight int64 // the statuses that it stands for
	bytes  int64 // their estimated size
}

// holding estimates what one conversation stores.
type holding struct {
	samples []sample // oldest first
	bytes   int64
	peak    int64 // the most that bytes has been
}

// ledger estimates what each conversation stores, because the stream counts only statuses, not their bytes.
type ledger map[status.ConversationID]*holding

// add takes the samples of a conversation in order, and returns its size.
func (l ledger) add(c status.ConversationID, s sample) int64 {
	h := l[c]
	if h == nil {
		h = &holding{}
		l[c] = h
	}
	h.samples = append(h.samples, s)
	h.bytes += s.bytes
	h.peak = max(h.peak, h.bytes)
	return h.bytes
}

// addAll adds a ledger of later statuses.
func (l ledger) addAll(later ledger) {
	for c, h := range later {
		for _, s := range h.samples {
			l.add(c, s)
		}
	}
}

// dropBefore forgets the statuses that the stream no longer has.
func (l ledger) dropBefore(first uint64) {
	for c, h := range l {
		h.dropBefore(first)
		if len(h.samples) == 0 {
			delete(l, c)
		}
	}
}

func (h *holding) dropBefore(first uint64) {
	for len(h.samples) > 0 && h.samples[0].seq < first {
		h.bytes -= h.samples[0].bytes
		h.samples = h.samples[1:]
	}
}

// correct lowers the estimate to the exact number of the conversation's statuses.
func (h *holding) correct(statuses int64) {
	var estimated int64
	for _, s := range h.samples {
		estimated += s.weight
	}
	if estimated <= statuses {
		return
	}
	h.bytes = 0
	for i := range h.samples {
		s := &h.samples[i]
		s.bytes = int64(float64(s.bytes) * float64(statuses) / float64(estimated))
		s.weight = s.weight * statuses / estimated
		h.bytes += s.bytes
	}
}

// certainBytes leaves out the largest sample, which may be a single large status among small ones.
func (h *holding) certainBytes() int64 {
	return h.bytes - slices.MaxFunc(h.samples, func(a, b sample) int { return cmp.Compare(a.bytes, b.bytes) }).bytes
}

// startOfNewest returns about the sequence after which the stream has the given number of bytes, or last
// if the ledger knows fewer.
func (l ledger) startOfNewest(bytes int64, first, last uint64) uint64 {
	var slots [1024]int64
	width := (last-first)/uint64(len(slots)) + 1
	for _, h := range l {
		for _, s := range h.samples {
			slots[min((s.seq-first)/width, uint64(len(slots)-1))] += s.bytes
		}
	}
	for i, n := range slices.Backward(slots[:]) {
		if bytes -= n; bytes <= 0 {
			return first + uint64(i+1)*width
		}
	}
	return last
}

// levelFor returns the size to which the largest conversations must shrink to free the given bytes.
func levelFor(sizes []int64, bytes int64) int64 {
	slices.Sort(sizes)
	var sum, level int64
	for i, size := range slices.Backward(sizes) {
		sum += size
		level = (sum - bytes) / int64(len(sizes)-i)
		if i > 0 && level >= sizes[i-1] {
			break
		}
	}
	return level
}

// cutTo forgets the oldest samples that the given bytes include, and returns the last of them. Its sequence is
// 0 if there is none. The newest sample always stays.
func (h *holding) cutTo(bytes int64) (last sample) {
	for len(h.samples) > 1 && h.bytes-h.samples[0].bytes >= bytes {
		last = h.samples[0]
		h.dropBefore(last.seq + 1)
	}
	return last
}
