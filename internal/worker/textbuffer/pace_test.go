package textbuffer_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/textbuffer"
)

func TestPaceSpreadsWritersOverItsInterval(t *testing.T) {
	const writers = 60
	now := time.Now()
	for wanted, interval := range map[time.Duration]time.Duration{
		0:                  runop.QuietInterval,
		time.Millisecond:   runop.QuietInterval,
		runop.BusyInterval: runop.BusyInterval,
		time.Hour:          time.Second,
	} {
		var pace textbuffer.Pace
		pace.Set(wanted)
		slots := map[time.Duration]bool{}
		for range writers {
			schedule := pace.NewSchedule()
			end := schedule(now)
			slots[end.Sub(now)] = true
			if next := schedule(end).Sub(end); end.Sub(now) > interval || next != interval {
				t.Fatalf("asked for %v: windows of %v and %v, want %v", wanted, end.Sub(now), next, interval)
			}
		}
		if len(slots) != int(interval/runop.MergeSlot) {
			t.Errorf("asked for %v: %d slots", wanted, len(slots))
		}
	}
}
