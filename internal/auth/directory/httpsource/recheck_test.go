package httpsource_test

import (
	"math/bits"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRecheckBackoff(t *testing.T) {
	t.Parallel()
	begin := time.Now()
	for _, tt := range []struct {
		name string
		want [][2]time.Duration // requested at, run at
	}{
		{"infrequent rechecks run immediately", [][2]time.Duration{{0, 0}, {11 * time.Minute, 11 * time.Minute}, {22 * time.Minute, 22 * time.Minute}}},
		{"frequent rechecks back off", [][2]time.Duration{{0, 0}, {0, time.Second}, {time.Second, 3 * time.Second}, {3 * time.Second, 7 * time.Second}}},
		{"backoff continues after a short pause", [][2]time.Duration{{0, 0}, {5 * time.Second, 5 * time.Second}, {5 * time.Second, 7 * time.Second}}},
		{"backoff resets after a long pause", [][2]time.Duration{{0, 0}, {0, time.Second}, {time.Hour, time.Hour}, {time.Hour, time.Hour + time.Second}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var wanted []time.Time
			for _, w := range tt.want {
				wanted = append(wanted, begin.Add(w[0]))
			}
			for i, at := range httpsource.RecheckTimes(wanted...) {
				if got := at.Sub(begin); got != tt.want[i][1] {
					t.Errorf("recheck requested at %v ran at %v, want %v", tt.want[i][0], got, tt.want[i][1])
				}
			}
		})
	}
	always := []time.Time{begin}
	for range 20 {
		always = append(always, httpsource.RecheckTimes(always...)[len(always)-1])
	}
	if d := always[20].Sub(always[19]); d != 10*time.Minute {
		t.Errorf("got a final interval of %v, want 10m", d)
	}
}

func TestHealthCheckDetectsOutageWhileIdle(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	_, received := b.startSource(func(o *httpsource.Options) { o.Alive = 10 * time.Millisecond })
	b.Down()
	b.Up(func() {})
	received.want(t, directory.Change{})
}

func TestFlappingBackendLimitsRechecks(t *testing.T) {
	b := newFakeBackend(t)
	s, received := b.startSource()
	startedAt := time.Now()
	waitForRequests := func(more int) {
		t.Helper()
		testkit.Eventually(t, "the backend is probed", func() (yes bool) { b.set(func() { yes = len(b.requests) > more }); return yes })
	}
	for range 30 {
		b.Down()
		_, _ = s.Lookup(t.Context(), bobC1)
		waitForRequests(2) // the lookup and a probe's two queries
		b.setHandler(nil)
		waitForRequests(3)
	}
	if n, limit := len(received), bits.Len(uint(time.Since(startedAt)/time.Second)+1); n > limit {
		t.Errorf("got %d full rechecks within %v", n, time.Since(startedAt))
	}
	received.want(t, directory.Change{})
}
