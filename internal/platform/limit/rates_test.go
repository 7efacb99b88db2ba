package limit_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestRatesLimitEachKeySeparately(t *testing.T) {
	r := limit.NewRates[string](limit.UpgradesPerAddress, limit.Rule{Value: 3})
	now := time.Unix(1000, 0)
	for range 3 {
		if v := r.Take(now, "mallory"); v.Hit() {
			t.Fatalf("got %+v", v)
		}
	}
	v := r.Take(now, "mallory")
	if !v.Refused() || v.Name != limit.UpgradesPerAddress || v.Limit != 3 || v.RetryAfterSeconds() != 1 {
		t.Fatalf("the fourth: %+v", v)
	}
	if v := r.Take(now, "alice"); v.Hit() {
		t.Fatalf("another key: %+v", v)
	}
	now = now.Add(v.RetryAfter)
	if v := r.Take(now, "mallory"); v.Hit() {
		t.Fatalf("after RetryAfter: %+v", v)
	}
	if v := r.Take(now, "mallory"); !v.Refused() {
		t.Fatalf("and one more: %+v", v)
	}
}

func TestRatesPruneIdleKeys(t *testing.T) {
	r := limit.NewRates[int](limit.UpgradesPerAddress, limit.Rule{Value: 2})
	now := time.Unix(1000, 0)
	for i := range 500 {
		r.Take(now, i)
		r.Take(now, i)
		r.Take(now, i) // rejected, which takes no token
	}
	r.Take(now.Add(time.Second), -1)
	if r.Len() != 1 {
		t.Fatalf("%d keys are left", r.Len())
	}
}

func TestRatesLimitKeyCount(t *testing.T) {
	r := limit.NewRates[int](limit.UpgradesPerAddress, limit.Rule{Value: 1})
	now := time.Unix(1000, 0)
	for i := range limit.MaxWindowKeys + 100 {
		if v := r.Take(now, i); v.Hit() {
			t.Fatalf("key %d: %+v", i, v)
		}
	}
	if r.Len() != limit.MaxWindowKeys {
		t.Fatalf("%d keys", r.Len())
	}
	if v := r.Take(now, limit.MaxWindowKeys+50); !v.Refused() {
		t.Fatal("a recent key was evicted")
	}
}

func TestReserveDelaysRequestsInOrder(t *testing.T) {
	r := limit.NewRates[string](limit.UpgradesPerAddress, limit.Rule{Value: 4})
	now := time.Unix(1000, 0)
	for i, want := range []time.Duration{0, 0, 0, 0, 250 * time.Millisecond, 500 * time.Millisecond, 750 * time.Millisecond} {
		if got := r.Reserve(now, "mallory"); got != want {
			t.Errorf("reservation %d waits %v, want %v", i, got, want)
		}
	}
	if got := r.Reserve(now, "alice"); got != 0 {
		t.Errorf("another key waits %v", got)
	}
	if got := r.Reserve(now.Add(time.Second), "mallory"); got != 0 {
		t.Errorf("after earlier reservations elapsed: %v", got)
	}
	for _, rule := range []limit.Rule{{Value: limit.Unlimited}, {Value: 1, DryRun: true}} {
		r := limit.NewRates[string](limit.UpgradesPerAddress, rule)
		r.Reserve(now, "alice")
		if r.Reserve(now, "alice") != 0 {
			t.Errorf("%+v caused a wait", rule)
		}
	}
}
