package pause_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

func TestDeadlinesShareWakeUps(t *testing.T) {
	const interval = 25 * time.Second
	for _, start := range []time.Time{time.Now(), time.Now().Add(-time.Hour)} {
		wakeUps := map[time.Duration]bool{}
		for offset := time.Duration(0); offset < interval; offset += time.Millisecond {
			now := start.Add(offset)
			got := pause.Deadline(now, interval)
			if early := interval - got.Sub(now); early < 0 || early >= 100*time.Millisecond {
				t.Fatalf("the deadline is %v early", early)
			}
			wakeUps[got.Sub(start)] = true
		}
		if len(wakeUps) > 251 {
			t.Errorf("%d wake-ups in one interval", len(wakeUps))
		}
		if got := pause.Deadline(start, 1).Sub(start); got != 1 {
			t.Errorf("1 ns became %v", got)
		}
	}
}
