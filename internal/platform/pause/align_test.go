package pause_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

func TestAlignRoundsDownToCommonGrid(t *testing.T) {
	now := time.Now()
	grid := pause.Align(now, time.Second)
	for offset := -time.Hour; offset < time.Hour; offset += 7777 * time.Millisecond {
		at := now.Add(offset)
		got := pause.Align(at, time.Second)
		if early := at.Sub(got); early < 0 || early >= time.Second || got.Sub(grid)%time.Second != 0 {
			t.Fatalf("%v became %v", at, got)
		}
	}
	if got := pause.Align(now, 0); !got.Equal(now) {
		t.Errorf("without a step, %v became %v", now, got)
	}
}
