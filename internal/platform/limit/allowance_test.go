package limit_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestAllowanceAppliesPeakAndSteadyRates(t *testing.T) {
	allowance := limit.NewAllowance[string](limit.ByteRate{Peak: 10_000, Steady: 1000, Burst: 5000})
	now := time.Unix(1e9, 0)
	for i, step := range []struct {
		after time.Duration
		bytes int
		want  time.Duration
	}{
		{0, 2000, 200 * time.Millisecond},                      // at the peak
		{0, 2000, 400 * time.Millisecond},                      // which holds although there is more
		{400 * time.Millisecond, 1400, 140 * time.Millisecond}, // 1400 more would be the burst
		{140 * time.Millisecond, 1140, time.Second},            // beyond it: 140 have gathered
		{time.Second, 2000, 2 * time.Second},                   // no more than the steady rate
		{time.Hour, 5000, 500 * time.Millisecond},              // no more than the burst has gathered
		{500 * time.Millisecond, 1000, 500 * time.Millisecond},
	} {
		now = now.Add(step.after)
		if got := allowance.Spend(now, "u", step.bytes); got != step.want {
			t.Errorf("step %d: rests for %v, want %v", i, got, step.want)
		}
	}
	if got := limit.NewAllowance[string](limit.ByteRate{Peak: 0, Steady: 0, Burst: 0}).Spend(now, "u", 1<<40); got != 0 {
		t.Errorf("without a bound: rests for %v", got)
	}
}

// Each user that had asked once would be remembered for good.
func TestAllowancePrunesIdleUsers(t *testing.T) {
	allowance := limit.NewAllowance[string](limit.ByteRate{Peak: 10_000, Steady: 1000, Burst: 5000})
	now := time.Unix(1e9, 0)
	for i := range 10_000 {
		allowance.Spend(now, fmt.Sprint("u", i), 1000)
		now = now.Add(10 * time.Millisecond) // 100 of them have spent within a second
	}
	if n := allowance.Users(); n > 250 {
		t.Errorf("%d users are remembered", n)
	}
}
