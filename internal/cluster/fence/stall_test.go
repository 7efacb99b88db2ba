package fence_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/fence"
)

func TestStallDetectorReportsEachStallOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, d := time.Now(), fence.NewStallDetector(time.Second)
		for i, step := range []struct {
			sleep, previous time.Duration
			stalled         bool
		}{
			{500 * time.Millisecond, 0, false}, // below the resolution: not recorded
			{1500 * time.Millisecond, 0, false},
			{2 * time.Second, 2 * time.Second, false},
			{fence.StallThreshold, 4 * time.Second, true},
			{0, 7 * time.Second, false},
		} {
			time.Sleep(step.sleep)
			if previous, stalled := d.Check(); previous.Sub(start) != step.previous || stalled != step.stalled {
				t.Errorf("check %d: previous at %v, stalled %v; want %v, %v", i, previous.Sub(start), stalled, step.previous, step.stalled)
			}
		}
	})
}
