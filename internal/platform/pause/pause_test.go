package pause_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

func TestFor(t *testing.T) {
	for _, c := range []struct {
		name string
		end  time.Duration // context timeout
		d    time.Duration
		want bool
		took time.Duration
	}{
		{"the time passes", time.Hour, time.Minute, true, time.Minute},
		{"done comes first", time.Second, time.Minute, false, time.Second},
		{"zero duration", time.Second, 0, true, 0},
		{"already done", -time.Second, 0, false, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.end)
				defer cancel()
				begin := time.Now()
				if got := pause.For(ctx.Done(), c.d); got != c.want {
					t.Errorf("got %v", got)
				}
				if took := time.Since(begin); took != c.took {
					t.Errorf("it took %v, want %v", took, c.took)
				}
			})
		})
	}
}

func TestTicksDoesNotDriftAndStopsOnDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3900*time.Millisecond)
		defer cancel()
		began := time.Now()
		var got []time.Duration
		for range pause.Ticks(ctx.Done(), time.Second) {
			got = append(got, time.Since(began))
			time.Sleep(time.Second / 2)
		}
		if want := []time.Duration{time.Second, 2 * time.Second, 3 * time.Second}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		for range pause.Ticks(nil, time.Second) {
			break // the iterator must return, or the test panics
		}
	})
}

func TestWakeCoalescesSignals(t *testing.T) {
	wake := make(chan struct{}, 1)
	pause.Wake(wake)
	pause.Wake(wake)
	if len(wake) != 1 {
		t.Errorf("got %d pending signals, want 1", len(wake))
	}
}
