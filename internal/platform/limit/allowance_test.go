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
		{0, 2000, 200 * time.Millisecond},                      // limited by the peak rate
		{0, 2000, 400 * time.Millisecond},                      // the peak rate applies although burst remains
		{400 * time.Millisecond, 1400, 140 * time.Millisecond}, // exactly uses up the burst
		{140 * time.Millisecond, 1140, time.Second},            // beyond the burst; 140 bytes were refilled
		{time.Second, 2000, 2 * time.Second},                   // limited by the steady rate
		{time.Hour, 5000, 500 * time.Millisecond},              // the refill is capped at the burst
		{500 * time.Millisecond, 1000, 500 * time.Millisecond},
	} {
		now = now.Add(step.after)
		if got := allowance.Spend(now, "u", step.bytes); got != step.want {
			t.Errorf("step %d: rests for %v, want %v", i, got, step.want)
		}
	}
	if got := limit.NewAllowance[string](limit.ByteRate{Peak: 0, Steady: 0, Burst: 0}).Spend(now, "u", 1<<40); got != 0 {
		t.Errorf("without a limit: got a wait of %v", got)
	}
}

// Without pruning, every user would stay in memory forever.
func TestAllowancePrunesIdleUsers(t *testing.T) {
	allowance := limit.NewAllowance[string](limit.ByteRate{Peak: 10_000, Steady: 1000, Burst: 5000})
	now := time.Unix(1e9, 0)
	for i := range 10_000 {
		allowance.Spend(now, fmt.Sprint("u", i), 1000)
		now = now.Add(10 * time.Millisecond) // about 100 users are active at a time
	}
	if n := allowance.Users(); n > 250 {
		t.Errorf("%d users are still tracked", n)
	}
}
