package backup_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// A sequence that a browser has seen must never belong to another status.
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
		{"the stream is still there, and has gone on", steady, 36_500, time.Hour, 36_500, true},
		{"it is still there as it was", steady, 36_000, time.Hour, 36_000, true},
		{"it was emptied by a backup before", steady, 35_000, time.Hour, 36_000, true},
		{"it has gone on for longer than may be left out", steady, 36_000 + 1<<24 + 1, time.Hour, 36_000 + 1<<24 + 1, false},
		{"it is gone, a moment ago", steady, 0, time.Second, 136_000, true},
		{"it is gone for a day", steady, 0, 24 * time.Hour, 36_000 + 1_728_000, true},
		{"it is gone for a month", steady, 0, 30 * 24 * time.Hour, 36_000, false},
		{"the clock was put back", steady, 0, -time.Hour, 136_000, true},
		{"it was empty", snapshot.State{First: 1}, 0, 24 * time.Hour, 100_000, true},
		{"a few at once are no rate", snapshot.State{Messages: 100, First: 1, FirstTime: start, Last: 100, LastTime: start}, 0, time.Hour, 100_100, true},
	} {
		last, keepEpoch := backup.LastSequenceAfterRestore(c.state, c.live, c.since)
		if last != c.last || keepEpoch != c.keeps {
			t.Errorf("%s: after %d, keeps its epoch: %v; want %d, %v", c.name, last, keepEpoch, c.last, c.keeps)
		}
	}
}
