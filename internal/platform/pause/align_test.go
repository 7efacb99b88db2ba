package pause_test

import (
	"testing"
	"testing/synctest"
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

func TestAlignedLoopsWakeUpTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 100 * time.Millisecond
		pause.UntilAligned(nil, interval)
		first := time.Now()
		for work := time.Duration(0); work < 2*interval; work += 7 * time.Millisecond {
			time.Sleep(work)
			start := time.Now()
			pause.UntilAligned(nil, interval)
			if waited := time.Since(start); waited < interval/2 || waited > interval*3/2 || time.Since(first)%interval != 0 {
				t.Fatalf("after %v of work, it waited %v, until %v", work, waited, time.Since(first))
			}
		}
	})
}
