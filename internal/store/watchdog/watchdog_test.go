package watchdog_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/store/watchdog"
)

// fakeEngine is an Engine whose faults the test controls. A failed stream stays failed until a
// restart with restartHelps set.
type fakeEngine struct {
	dir         string
	errorLogged chan struct{}

	mu           sync.Mutex // guards the fields below
	faults       []watchdog.Fault
	restartHelps bool
	restarts     []time.Time   // start times
	restartErr   error         // returned by Restart; nil for success
	recreated    []string      // returned by Restart
	hang         chan struct{} // if set, Inspect blocks on it
}

func newFakeEngine(t *testing.T) *fakeEngine {
	return &fakeEngine{dir: t.TempDir(), errorLogged: make(chan struct{}, 1), restartHelps: true}
}

func (d *fakeEngine) Streams() []string         { return []string{"STATUS", "AUDIT"} }
func (d *fakeEngine) StoreDir() string          { return d.dir }
func (d *fakeEngine) Troubled() <-chan struct{} { return d.errorLogged }

func (d *fakeEngine) Inspect() []watchdog.Fault {
	d.mu.Lock()
	hang := d.hang
	d.mu.Unlock()
	if hang != nil {
		<-hang
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.faults)
}

func (d *fakeEngine) Restart(context.Context) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.restarts = append(d.restarts, time.Now())
	if d.restartErr != nil {
		return nil, d.restartErr
	}
	if d.restartHelps {
		d.faults = nil
	}
	return d.recreated, nil
}

func (d *fakeEngine) set(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *fakeEngine) restartTimes() []time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.restarts)
}

var diskFullFault = watchdog.Fault{Stream: "STATUS", Cause: "no space left on device", Detail: "write /x/1.blk: no space left on device", Stays: true}

// changeRecorder records the changes that a Watchdog reports.
type changeRecorder struct {
	mu  sync.Mutex // guards all
	all []watchdog.Change
}

func (o *changeRecorder) record(c watchdog.Change) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = append(o.all, c)
}

func (o *changeRecorder) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	var all []string
	for _, c := range o.all {
		for _, f := range c.Failed {
			all = append(all, f.Error())
		}
		if c.Recovered {
			all = append(all, fmt.Sprintf("recovered after %v re-created %v", c.Lasted, c.Anew))
		}
	}
	return strings.Join(all, "; ")
}

func startWatchdog(t *testing.T, d *fakeEngine, opts watchdog.Options) (*watchdog.Watchdog, *changeRecorder) {
	t.Helper()
	changes := &changeRecorder{}
	opts.OnChange = changes.record
	w, err := watchdog.New(d, opts)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return w, changes
}

func stop(t *testing.T, w *watchdog.Watchdog) {
	t.Helper()
	if err := w.Stop(context.Background()); err != nil {
		t.Error(err)
	}
}

func TestFailedStreamIsReportedAndRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		w, changes := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		time.Sleep(3500 * time.Millisecond)
		if w.Fault("STATUS") != nil || w.Alive() != nil || changes.String() != "" {
			t.Fatalf("got changes %v while healthy", changes)
		}
		d.set(func() { d.faults = []watchdog.Fault{diskFullFault} })
		d.errorLogged <- struct{}{}
		synctest.Wait()
		if w.Fault("STATUS") == nil {
			t.Error("the logged error did not trigger a check")
		}
		if w.Fault("AUDIT") != nil {
			t.Error("a healthy stream has a fault")
		}
		time.Sleep(2 * time.Second)
		if len(d.restartTimes()) != 1 || w.Restarts() != 1 || w.Fault("STATUS") != nil || w.Faults() != nil {
			t.Errorf("restarts %v, faults %v", d.restartTimes(), w.Faults())
		}
		const want = "stream STATUS is not writable: no space left on device; recovered after 500ms re-created []"
		if changes.String() != want {
			t.Errorf("got %q, want %q", changes, want)
		}
	})
}

func TestNoRestartWhileDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		// A directory at the probe file's path makes the probe fail.
		blocked := filepath.Join(d.dir, "probe.tmp")
		if err := os.Mkdir(blocked, 0o700); err != nil {
			t.Fatal(err)
		}
		w, _ := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		d.set(func() { d.faults = []watchdog.Fault{diskFullFault} })
		time.Sleep(time.Hour)
		if n := len(d.restartTimes()); n != 0 {
			t.Errorf("%d restarts while nothing can be written", n)
		}
		if w.Alive() != nil {
			t.Errorf("Alive failed because of a full disk: %v", w.Alive())
		}
		if err := os.Remove(blocked); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if len(d.restartTimes()) != 1 || w.Faults() != nil {
			t.Errorf("10 s after the disk recovered: restarts %v, faults %v", d.restartTimes(), w.Faults())
		}
		if left, _ := os.ReadDir(d.dir); len(left) != 0 {
			t.Errorf("the probe left files behind: %v", left)
		}
	})
}

func TestRestartsBackOffWhenFaultRecurs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		w, _ := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		d.set(func() { d.restartHelps = false; d.faults = []watchdog.Fault{diskFullFault} })
		time.Sleep(30 * time.Minute)
		times := d.restartTimes()
		if n := len(times); n < 20 || n > 40 {
			t.Errorf("got %d restarts in 30 minutes, want 20 to 40", n)
		}
		var last time.Duration
		for i := 1; i < len(times); i++ {
			wait := times[i].Sub(times[i-1])
			if wait < last-time.Second || wait > 62*time.Second {
				t.Errorf("restart %d came after %v; the previous delay was %v", i, wait, last)
			}
			last = wait
		}
		// After a healthy period, the next failure triggers a restart without delay.
		d.set(func() { d.restartHelps = true })
		time.Sleep(20 * time.Minute)
		before := len(d.restartTimes())
		d.set(func() { d.faults = []watchdog.Fault{diskFullFault} })
		time.Sleep(3 * time.Second)
		if n := len(d.restartTimes()); n != before+1 {
			t.Errorf("%d restarts after a quiet time, want 1", n-before)
		}
	})
}

func TestWatchdogGivesUpAfterRepeatedRestartFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		w, _ := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		d.set(func() {
			d.restartErr = errors.New("address already in use")
			d.faults = []watchdog.Fault{diskFullFault}
		})
		time.Sleep(4 * time.Minute)
		if w.Alive() != nil {
			t.Fatalf("gave up too early: %v", w.Alive())
		}
		select {
		case <-w.Dead():
		case <-time.After(10 * time.Minute):
			t.Fatal("the watchdog did not give up")
		}
		if err := w.Alive(); err == nil || !strings.Contains(err.Error(), "address already in use") {
			t.Errorf("got %v", err)
		}
	})
}

func TestWatchdogGivesUpImmediatelyOnStuckServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		w, _ := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		d.set(func() {
			d.restartErr = fmt.Errorf("%w: after 30s", watchdog.ErrStuck)
			d.faults = []watchdog.Fault{diskFullFault}
		})
		select {
		case <-w.Dead():
		case <-time.After(5 * time.Second):
			t.Fatal("the watchdog did not give up")
		}
		if !errors.Is(w.Alive(), watchdog.ErrStuck) {
			t.Errorf("got %v", w.Alive())
		}
	})
}

func TestHangingDiskCausesFaultThenLivenessFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		w, changes := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		hang := make(chan struct{})
		d.set(func() { d.hang = hang })
		time.Sleep(30 * time.Second)
		if err := w.Fault("STATUS"); err == nil || !strings.Contains(err.Error(), "is not responding") {
			t.Errorf("after 30 s: %v", err)
		}
		if w.Alive() != nil {
			t.Errorf("Alive failed after only 30 s: %v", w.Alive())
		}
		time.Sleep(2 * time.Minute)
		if w.Alive() == nil {
			t.Error("Alive succeeded after the disk hung for minutes")
		}
		d.set(func() { d.hang = nil })
		close(hang)
		time.Sleep(3 * time.Second)
		if w.Faults() != nil || w.Alive() != nil || !strings.HasSuffix(changes.String(), "re-created []") {
			t.Errorf("after the disk responded: faults %v, alive %v, changes %s", w.Faults(), w.Alive(), changes)
		}
		if n := len(d.restartTimes()); n != 0 {
			t.Errorf("got %d restarts for a slow disk, want 0", n)
		}
	})
}

func TestBrieflyMissingStreamCausesNoRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		w, changes := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		time.Sleep(500 * time.Millisecond)
		missing := watchdog.Fault{Stream: "STATUS", Cause: "it no longer exists", Stays: true, Gone: true}
		d.set(func() { d.faults = []watchdog.Fault{missing} })
		time.Sleep(time.Second) // one check
		d.set(func() { d.faults = nil })
		time.Sleep(10 * time.Second)
		if n := len(d.restartTimes()); n != 0 {
			t.Errorf("got %d restarts for a briefly missing stream, want 0", n)
		}
		d.set(func() { d.faults = []watchdog.Fault{missing}; d.recreated = []string{"STATUS"} })
		time.Sleep(5 * time.Second)
		if n := len(d.restartTimes()); n != 1 {
			t.Errorf("got %d restarts for a missing stream, want 1", n)
		}
		if !strings.HasSuffix(changes.String(), "re-created [STATUS]") {
			t.Errorf("the re-created stream was not reported: %s", changes)
		}
	})
}

func TestTransientFaultCausesNoRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEngine(t)
		w, changes := startWatchdog(t, d, watchdog.Options{})
		defer stop(t, w)
		d.set(func() { d.faults = []watchdog.Fault{{Stream: "AUDIT", Cause: "too many open files"}} })
		time.Sleep(time.Minute)
		if w.Fault("AUDIT") == nil || len(d.restartTimes()) != 0 {
			t.Errorf("fault %v, restarts %v", w.Fault("AUDIT"), d.restartTimes())
		}
		d.set(func() { d.faults = nil })
		time.Sleep(2 * time.Second)
		if w.Faults() != nil || !strings.Contains(changes.String(), "recovered") {
			t.Errorf("faults %v, changes %s", w.Faults(), changes)
		}
	})
}

func TestWatchdogStartsOnlyOnce(t *testing.T) {
	d := newFakeEngine(t)
	w, _ := startWatchdog(t, d, watchdog.Options{})
	if err := w.Start(t.Context()); !errors.Is(err, watchdog.ErrStarted) {
		t.Errorf("second Start: %v", err)
	}
	stop(t, w)
	stop(t, w)
	unstarted, err := watchdog.New(d, watchdog.Options{})
	if err != nil {
		t.Fatal(err)
	}
	stop(t, unstarted)
	if err := unstarted.Start(t.Context()); !errors.Is(err, watchdog.ErrStarted) {
		t.Errorf("Start after Stop: %v", err)
	}
}

func TestNewRejectsInvalidOptions(t *testing.T) {
	for name, o := range map[string]watchdog.Options{
		"every":        {Every: -1},
		"probe bytes":  {ProbeBytes: -1},
		"probe files":  {ProbeFiles: -1},
		"longest wait": {LongestWait: -time.Second},
	} {
		if _, err := watchdog.New(newFakeEngine(t), o); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCauseOmitsPaths(t *testing.T) {
	for text, want := range map[string]string{
		"JetStream stream 'STATUS > STATUS' write error: write /data/streams/1.blk: no space left on device": "no space left on device",
		"open /data/x: too many open files":  "too many open files",
		"read /data/x: input/output error":   "input/output error",
		"something else about /data/secrets": "write error",
	} {
		if got := watchdog.Cause(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
