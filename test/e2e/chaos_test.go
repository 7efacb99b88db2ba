//go:build e2e

package e2e

import (
	"testing"
	"time"
)

// TestChaos injects faults between publishers and clients, and then compares what each client
// received with what was acknowledged. `make test-chaos` runs the long profile.
func TestChaos(t *testing.T) {
	profile := chaosShort
	if *chaosFull {
		profile = chaosLong
	}
	runChaos(t, profile)
}

// TestChaosWithSmallReplayCache uses a cache so small that reconnecting clients are served from
// it only some of the time.
func TestChaosWithSmallReplayCache(t *testing.T) {
	t.Parallel()
	for _, cacheSize := range []string{"1KB", "24KB"} {
		t.Run(cacheSize, func(t *testing.T) {
			profile := chaosShort
			profile.duration, profile.resume = 10*time.Second, "\nresume { tail: "+cacheSize+" }\n"
			runChaos(t, profile)
		})
	}
}
