package cutoff_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/history"
)

func TestMissedAt(t *testing.T) {
	t.Parallel()
	deletion := cutoff.Cutoff{Statuses: 10, Time: time.Now()}
	own := history.EpochOf(deletion.Time.Add(-time.Hour), nil)
	later := history.EpochOf(deletion.Time.Add(time.Hour), nil)
	for _, tt := range []struct {
		name     string
		position streampos.Position
		epoch    string
		want     uint64
	}{
		{"no position", streampos.Position{}, own, 0},
		{"the start of the stream", streampos.Position{Epoch: own}, own, 10},
		{"the last deleted status", streampos.Position{After: 10}, own, 10},
		{"a later status", streampos.Position{After: 11}, own, 0},
		{"a later status of one category", streampos.Position{After: 3, Seen: map[string]uint64{"status.c.tool": 11}}, own, 0},
		{"a position of another epoch", streampos.Position{Epoch: later, After: 3}, own, 0},
		{"sequences that recur in a re-created stream", streampos.Position{Epoch: later, After: 3}, later, 0},
	} {
		if got := deletion.MissedAt(tt.position, streampos.NewStarts(tt.epoch)); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}
