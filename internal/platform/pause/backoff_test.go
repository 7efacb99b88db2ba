package pause_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

func TestBackoffDoublesUpToMax(t *testing.T) {
	t.Parallel()
	for _, want := range [][]time.Duration{{1, 2, 4, 5, 5}, {7, 5, 5}} {
		b := pause.Backoff{First: want[0], Max: 5}
		for range 2 {
			var got []time.Duration
			for range want {
				got = append(got, b.Next())
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			b.Reset()
		}
	}
}

func TestBackoffWaitReturnsOnDone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		done := make(chan struct{})
		time.AfterFunc(4*time.Second, func() { close(done) })
		b, began, waits := pause.Backoff{First: time.Second, Max: time.Minute}, time.Now(), 0
		for b.Wait(done) {
			waits++
		}
		if took := time.Since(began); waits != 2 || took != 4*time.Second {
			t.Errorf("got %d full waits in %v, want 2 in 4s", waits, took)
		}
	})
}
