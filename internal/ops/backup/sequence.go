package backup

import (
	"time"

	"github.com/statuswire/statuswire/internal/store/snapshot"
)

const (
	// leastSkipped is how many sequences are left out at least when nobody can say what was
	// given out after the backup.
	minSkippedSequences = 100_000
	// mostSkipped bounds them: nats-server lists each one that is missing when it is asked
	// for the gaps of a stream (2.15.2).
	maxSkippedSequences = 1 << 24
	// shortestSpan keeps a few statuses of one moment from looking like a stream of them.
	minRateWindow = time.Minute
)

// goOn returns the sequence after which a stream goes on that is put back, and whether it
// keeps its epoch.
//
// What was stored after the backup is gone, but browsers have it, with its sequences. Were
// these given to other statuses, a browser that comes back would take them for what it
// has: lost, without a word. So they are left out. How many there were is known when the
// same stream is still there, which has gone up to live; else it is reckoned, twice over,
// from how fast the sequences went up before. If that is too much to leave out, the epoch
// is a new one, and browsers are told that the data was reset.
func lastSequenceAfterRestore(s snapshot.State, live uint64, age time.Duration) (last uint64, keepEpoch bool) {
	if live > 0 {
		return max(s.Last, live), max(s.Last, live)-s.Last <= maxSkippedSequences
	}
	var rate float64 // sequences a second
	if s.Messages > 0 {
		rate = float64(s.Last-s.First+1) / max(s.LastTime.Sub(s.FirstTime), minRateWindow).Seconds()
	}
	skipped := max(minSkippedSequences, 2*rate*max(age, 0).Seconds())
	if skipped > maxSkippedSequences {
		return s.Last, false
	}
	return s.Last + uint64(skipped), true
}
