package backup

import (
	"time"

	"github.com/statuswire/statuswire/internal/store/snapshot"
)

const (
	// minSkippedSequences is the smallest gap to leave when it is unknown how many sequences
	// were assigned after the backup.
	minSkippedSequences = 100_000
	// maxSkippedSequences limits the gap, because nats-server 2.15.2 lists every missing
	// sequence when asked for a stream's gaps.
	maxSkippedSequences = 1 << 24
	// minRateWindow keeps a short burst of statuses from inflating the estimated rate.
	minRateWindow = time.Minute
)

// lastSequenceAfterRestore returns the sequence after which a restored stream continues, and
// whether it can skip the sequences that clients may have.
//
// Statuses stored after the backup are lost, but clients still hold their sequences. If those
// were reused, a reconnecting client would silently miss the new statuses, so they are skipped.
// If the original stream still exists, live is its last sequence. Otherwise the gap is twice
// the number estimated from the stream's earlier rate. If the gap would be too large, there
// is none, and the clients that have those sequences are told that the data was reset.
func lastSequenceAfterRestore(s snapshot.State, live uint64, age time.Duration) (last uint64, skips bool) {
	if live > 0 {
		return max(s.Last, live), max(s.Last, live)-s.Last <= maxSkippedSequences
	}
	var rate float64 // sequences per second
	if s.Messages > 0 {
		rate = float64(s.Last-s.First+1) / max(s.LastTime.Sub(s.FirstTime), minRateWindow).Seconds()
	}
	skipped := max(minSkippedSequences, 2*rate*max(age, 0).Seconds())
	if skipped > maxSkippedSequences {
		return s.Last, false
	}
	return s.Last + uint64(skipped), true
}
