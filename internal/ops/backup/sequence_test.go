package backup_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// A sequence that a client has seen must never be reused for another status.
func TestRestoredStreamSkipsAssignedSequences(t *testing.T) {
	t.Parallel()
	start := time.Unix(1_000_000, 0)
	// Ten statuses a second for an hour.
	steady := snapshot.State{Messages: 36_000, First: 1, FirstTime: start, Last: 36_000, LastTime: start.Add(time.Hour)}
	for _, c := range []struct {
		name  string
		state snapshot.State
		live  uint64
		since time.Duration
		last  uint64
		keeps bool
	}{
		{"live stream is ahead", steady, 36_500, time.Hour, 36_500, true},
		{"live stream is unchanged", steady, 36_000, time.Hour, 36_000, true},
		{"live stream is behind after an earlier restore", steady, 35_000, time.Hour, 36_000, true},
		{"live stream is too far ahead", steady, 36_000 + 1<<24 + 1, time.Hour, 36_000 + 1<<24 + 1, false},
		{"stream lost, recent backup", steady, 0, time.Second, 136_000, true},
		{"stream lost, day-old backup", steady, 0, 24 * time.Hour, 36_000 + 1_728_000, true},
		{"stream lost, month-old backup", steady, 0, 30 * 24 * time.Hour, 36_000, false},
		{"clock moved backward", steady, 0, -time.Hour, 136_000, true},
		{"empty stream", snapshot.State{First: 1}, 0, 24 * time.Hour, 100_000, true},
		{"short burst", snapshot.State{Messages: 100, First: 1, FirstTime: start, Last: 100, LastTime: start}, 0, time.Hour, 100_100, true},
	} {
		last, keepEpoch := backup.LastSequenceAfterRestore(c.state, c.live, c.since)
		if last != c.last || keepEpoch != c.keeps {
			t.Errorf("%s: got last sequence %d, keep epoch %v; want %d, %v", c.name, last, keepEpoch, c.last, c.keeps)
		}
	}
}
