package state

import (
	"math"
	"slices"
)

const (
	// maxSpans bounds what Spans add to a record.
	maxSpans = 32
	// minSpanGap is the number of statuses that cost less to read than to skip.
	minSpanGap = 16
)

// Span is a range of sequences in STATUS: its first and its last.
type Span [2]uint64

// Spans contain the sequences of all statuses of a run, and some others. They are sorted, and do not overlap.
// A deletion reads only these.
type Spans []Span

// Everywhere returns the Spans of a run whose statuses are not known.
func Everywhere() Spans { return Spans{{1, math.MaxInt64}} }

// Add makes the spans contain a range, which may be empty.
func (s *Spans) Add(first, last uint64) {
	if first > last {
		return
	}
	all := *s
	end := len(all)
	for end > 0 && all[end-1][0] > last+minSpanGap {
		end--
	}
	start := end
	for start > 0 && all[start-1][1]+minSpanGap >= first {
		start--
		first = min(first, all[start][0])
		last = max(last, all[start][1])
	}
	all = slices.Replace(all, start, end, Span{first, last})
	if len(all) > maxSpans {
		all = all.withoutSmallestGap()
	}
	*s = all
}

func (s Spans) withoutSmallestGap() Spans {
	best := 1
	for i := 2; i < len(s); i++ {
		if s.gapBefore(i) < s.gapBefore(best) {
			best = i
		}
	}
	s[best-1][1] = s[best][1]
	return slices.Delete(s, best, best+1)
}

func (s Spans) gapBefore(i int) uint64 { return s[i][0] - s[i-1][1] }
