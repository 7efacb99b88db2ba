package watchdog_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/store/watchdog"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestOnlyAStuckStoreEndsTheProcess(t *testing.T) {
	const resting = 1 // system calls
	idle := func(time.Duration) watchdog.Activity { return watchdog.Activity{Syscalls: resting} }
	for name, c := range map[string]struct {
		activity  func(blocked time.Duration) watchdog.Activity
		prepare   func(t *testing.T, d *fakeEngine, w *watchdog.Watchdog)
		cause     string
		deadAfter time.Duration // 0: never
	}{
		"deadlock": {activity: idle, cause: "the store is stuck", deadAfter: 20 * time.Second},
		"endless loop": {cause: "the store is stuck", deadAfter: 2 * time.Minute, activity: func(blocked time.Duration) watchdog.Activity {
			return watchdog.Activity{Computing: true, Syscalls: resting, CPU: blocked}
		}},
		"starved of CPU": {cause: "the store is not responding", activity: func(blocked time.Duration) watchdog.Activity {
			return watchdog.Activity{Computing: true, Syscalls: resting, CPU: blocked / 50}
		}},
		"reading a large stream": {cause: "the store is not responding", activity: func(blocked time.Duration) watchdog.Activity {
			if blocked%time.Second < 300*time.Millisecond {
				return watchdog.Activity{Computing: true, Syscalls: resting, CPU: blocked}
			}
			return watchdog.Activity{Syscalls: resting + 1, CPU: blocked}
		}},
		"a file that hangs": {cause: "the disk is not responding", activity: func(time.Duration) watchdog.Activity {
			return watchdog.Activity{Syscalls: resting + 1}
		}},
		"a disk that fails": {activity: idle, cause: "write error", prepare: func(t *testing.T, d *fakeEngine, _ *watchdog.Watchdog) {
			testkit.Must(t, os.Mkdir(filepath.Join(d.dir, "stuck.tmp"), 0o700))
		}},
		"a restore": {activity: idle, cause: "the store is not responding", prepare: func(_ *testing.T, _ *fakeEngine, w *watchdog.Watchdog) {
			w.SetReplacing("AUDIT")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, log := newFakeEngine(t), &logtest.Log{}
				w, err := watchdog.New(d, watchdog.Options{})
				testkit.Must(t, err)
				var since atomic.Pointer[time.Time]
				w.DetectStuck(func() watchdog.Activity {
					if start := since.Load(); start != nil {
						return c.activity(time.Since(*start))
					}
					return idle(0)
				}, slog.New(slog.NewTextHandler(log, nil)))
				testkit.Must(t, w.Start(t.Context()))
				if c.prepare != nil {
					c.prepare(t, d, w)
				}
				hang, start := make(chan struct{}), time.Now()
				d.set(func() { d.hang = hang })
				since.Store(&start)

				select {
				case <-w.Dead():
					took := time.Since(start)
					if c.deadAfter == 0 || took < c.deadAfter || took > c.deadAfter*5/4 || !errors.Is(w.Alive(), watchdog.ErrStoreStuck) {
						t.Errorf("gave up after %v with %v, want after %v", took, w.Alive(), c.deadAfter)
					}
					if log.Count("fakeEngine).Inspect") != 1 {
						t.Error("the log lacks the stack of the check")
					}
				case <-time.After(10 * time.Minute):
					if c.deadAfter != 0 {
						t.Error("the watchdog did not give up")
					}
				}
				synctest.Wait()
				if err := w.Fault("STATUS"); err == nil || !strings.Contains(err.Error(), c.cause) {
					t.Errorf("the fault is %v, want %q", err, c.cause)
				}
				close(hang)
				if err := w.Stop(t.Context()); (err != nil) != (c.deadAfter != 0) {
					t.Errorf("Stop: %v", err)
				}
			})
		})
	}
}

func TestSampleTellsWorkFromWaiting(t *testing.T) {
	testkit.Eventually(t, "nothing computes", func() bool { return !watchdog.SampleActivity().Computing })
	var done atomic.Bool
	defer done.Store(true)
	go func() {
		for !done.Load() {
			_ = time.Now()
		}
	}()
	for range 50 {
		if !watchdog.SampleActivity().Computing {
			t.Fatal("a loop does not count as computing")
		}
	}
}
