package memory

import (
	"runtime/debug"
	"testing"
)

// The process must not stay at its peak size after a burst.
func TestMemoryIsReleasedWhenIdle(t *testing.T) {
	const mib = 1 << 20
	w := &releasePolicy{}
	for _, step := range []struct {
		name string
		now  heapStats // MiB
		want bool
		left uint64 // resident MiB after the release
	}{
		{"during startup", heapStats{allocated: 40, live: 10, resident: 30}, false, 0},
		{"started", heapStats{allocated: 41, live: 10, resident: 30}, true, 20},
		{"nothing new", heapStats{allocated: 42, live: 10, resident: 21}, false, 0},
		{"a little more", heapStats{allocated: 44, live: 10, resident: 27}, false, 0},
		{"a storm", heapStats{allocated: 400, live: 40, resident: 90}, false, 0},
		{"end of the burst", heapStats{allocated: 405, live: 40, resident: 90}, true, 24},
		{"idle", heapStats{allocated: 406, live: 12, resident: 25}, false, 0},
		{"resident size shrinks", heapStats{allocated: 407, live: 12, resident: 14}, false, 0},
		{"growth from the lower baseline", heapStats{allocated: 409, live: 12, resident: 23}, true, 14},
		{"many clients connect", heapStats{allocated: 560, live: 20, resident: 95}, false, 0},
		{"light activity", heapStats{allocated: 566, live: 20, resident: 95}, true, 50},
		{"steady traffic", heapStats{allocated: 574, live: 20, resident: 80}, false, 0},
	} {
		now := heapStats{allocated: step.now.allocated * mib, live: step.now.live * mib, resident: step.now.resident * mib}
		if got := w.shouldRelease(now); got != step.want {
			t.Fatalf("%s: %v, want %v", step.name, got, step.want)
		}
		if step.want {
			now.resident = step.left * mib
			w.recordRelease(now)
		}
	}
}

func TestReleaseThresholdScalesWithHeap(t *testing.T) {
	const mib = 1 << 20
	w := &releasePolicy{last: heapStats{allocated: mib}, minResident: 800 * mib}
	if w.shouldRelease(heapStats{allocated: mib, live: 700 * mib, resident: 899 * mib}) {
		t.Error("99 of 800 MiB")
	}
	if !w.shouldRelease(heapStats{allocated: mib, live: 700 * mib, resident: 901 * mib}) {
		t.Error("not 101 of 800 MiB")
	}
}

func TestReadHeapReflectsFreedMemory(t *testing.T) {
	block := make([]byte, 64<<20)
	for i := 0; i < len(block); i += 4096 {
		block[i] = 1
	}
	full := readHeap()
	if block[4096] != 1 {
		t.Fatal("not written")
	}
	block = nil
	debug.FreeOSMemory()
	released := readHeap()
	if freed := int64(full.resident) - int64(released.resident); freed < 60<<20 {
		t.Errorf("releasing 64 MiB reduced the resident size by only %d bytes", freed)
	}
	if released.allocated < full.allocated || released.allocated < 64<<20 || released.live == 0 {
		t.Errorf("%+v after %+v", released, full)
	}
}
