package diskspace_test

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/diskspace"
)

func TestDiskCountsAsFullFromTheReserveToTwiceTheReserve(t *testing.T) {
	for size, want := range map[int64]int64{16 << 20: 512 << 10, 4 << 30: 4 << 20, 1 << 40: 16 << 20} {
		space := diskspace.Space{Size: size}
		gauge := diskspace.NewReserve(func() (diskspace.Space, bool) { return space, true })
		for _, step := range []struct {
			free int64
			want error
		}{
			{want, nil},
			{want - 1, syscall.ENOSPC},
			{2*want - 1, syscall.ENOSPC},
			{2 * want, nil},
			{want, nil},
		} {
			space.Free = step.free
			if got := gauge.Check(); !errors.Is(got, step.want) {
				t.Errorf("%d of %d bytes are free: got %v, want %v", step.free, size, got, step.want)
			}
		}
	}
}

func TestPurgeMayUseHalfOfTheFreeSpaceAboveAMargin(t *testing.T) {
	for free, want := range map[int64]uint64{0: 0, 64 << 10: 0, 64<<10 + 6000: 100} {
		gauge := diskspace.NewReserve(func() (diskspace.Space, bool) { return diskspace.Space{Size: 1 << 30, Free: free}, true })
		if got := gauge.Purgeable(); got != want {
			t.Errorf("%d bytes are free: got %d messages, want %d", free, got, want)
		}
	}
}

func TestDiskOfUnknownSizeIsNeverFull(t *testing.T) {
	gauge := diskspace.NewReserve(func() (diskspace.Space, bool) { return diskspace.Of("no such directory") })
	if err := gauge.Check(); err != nil {
		t.Error(err)
	}
}

func TestFastWriterIsNoticedBeforeItTakesTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, bytesPerMillisecond = 100 << 30, 1 << 20
		start := time.Now()
		var free, measurements atomic.Int64
		gauge := diskspace.NewReserve(func() (diskspace.Space, bool) {
			measurements.Add(1)
			free.Store(size - time.Since(start).Milliseconds()*bytesPerMillisecond)
			return diskspace.Space{Size: size, Free: free.Load()}, true
		})
		if !gauge.AwaitFull(nil) || free.Load() < 8<<20 {
			t.Errorf("%d bytes are left", free.Load())
		}
		if perSecond := float64(measurements.Load()) / time.Since(start).Seconds(); perSecond > 11 {
			t.Errorf("%.1f measurements per second", perSecond)
		}
	})
}

func TestAwaitFullEndsWhenDone(t *testing.T) {
	done := make(chan struct{})
	close(done)
	dir := t.TempDir()
	if diskspace.NewReserve(func() (diskspace.Space, bool) { return diskspace.Of(dir) }).AwaitFull(done) {
		t.Error("the disk of the tests counts as full")
	}
}
