package memory

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

// Unauthenticated traffic must not cause frequent collections that delay statuses.
func TestSmallHeapGetsHeadroomUnderLoad(t *testing.T) {
	const mib = 1 << 20
	p, now := &pacer{}, heapStats{roots: 2 * mib}
	for _, step := range []struct {
		name            string
		times           int
		allocated, live uint64 // MiB
		want            int
	}{
		{"steady traffic", 9, 7, 14, 100},
		{"a burst", 1, 200, 14, 100},
		{"end of the burst", 1, 1, 14, 100},
		{"browsers come", 1, 30, 17, 100},
		{"and more", 1, 30, 21, 100},
		{"and go", 1, 1, 14, 100},
		{"hostile load begins", 1, 8, 14, 100},
		{"hostile load continues", 9, 8, 14, 150},
		{"short pause", 4, 0, 14, 150},
		{"load resumes", 1, 8, 14, 150},
		{"larger live heap", 2, 11, 16, 125},
		{"less lives", 1, 25, 8, 225},
		{"large heap keeps the default", 2, 900, 500, 100},
		{"tiny heap gets the maximum", 1, 25, 1, 800},
		{"load ends", 4, 1, 14, 150},
		{"permanently", 9, 1, 14, 100},
	} {
		for i := range step.times {
			now.allocated, now.live = now.allocated+step.allocated*mib, step.live*mib
			if got := p.percent(now); got != step.want {
				t.Fatalf("%s, look %d: %d, want %d", step.name, i+1, got, step.want)
			}
		}
	}
}

func TestTuneGCRespectsGOGC(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(defaultGCPercent))
	for gogc, want := range map[string]uint64{"": maxGCPercent, "100": defaultGCPercent} {
		t.Setenv("GOGC", gogc)
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go TuneGC(ctx)
			synctest.Wait()
			for range 4 * busySamples { // the test's own heap grows at first
				runtime.KeepAlive(make([]byte, 16<<20))
				runtime.GC()
				time.Sleep(paceInterval)
				synctest.Wait()
			}
			if got := gcPercent(); got != want {
				t.Errorf("GOGC=%s: %d, want %d", gogc, got, want)
			}
		})
		if got := gcPercent(); got != defaultGCPercent {
			t.Errorf("GOGC=%s: got %d after TuneGC returned", gogc, got)
		}
	}
}

func TestEconomizeLowersGOGCForAWhile(t *testing.T) {
	t.Setenv("GOGC", "")
	defer economicalUntil.Store(nil)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go TuneGC(ctx)
		Economize(time.Minute)
		for _, lowered := range []bool{true, false} {
			time.Sleep(50 * time.Second)
			synctest.Wait()
			if got := gcPercent(); (got < defaultGCPercent) != lowered {
				t.Errorf("GOGC is %d, want it lowered: %t", got, lowered)
			}
		}
	})
}

func gcPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
