package watchdog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
)

// ErrStarted is returned by a second Start, also after Stop.
var ErrStarted = errors.New("the storage watchdog was already started; create a new one")

// Engine is the embedded server that holds the streams.
type Engine interface {
	// Streams returns the names of all streams.
	Streams() []string
	// Inspect returns a fault for each stream that cannot accept writes. It accesses the disk,
	// and so may hang.
	Inspect() []Fault
	// Troubled returns a channel that is signaled when a stream may have failed.
	Troubled() <-chan struct{}
	// StoreDir returns the directory that holds the streams.
	StoreDir() string
	// Restart replaces the running server with a new one on the same directory, and returns the
	// streams that were re-created empty. The error wraps ErrStuck if the old server does not
	// stop.
	Restart(ctx context.Context) (recreated []string, err error)
}

// Change reports a failure or a recovery.
type Change struct {
	// Failed lists the streams that have just failed.
	Failed []Fault
	// Good is when all streams were last healthy. It is set with Failed.
	Good time.Time
	// Recovered is true if all streams accept writes again. They count as healthy once OnChange
	// returns. The fields below are set with it.
	Recovered bool
	// Lasted is how long the failure lasted.
	Lasted time.Duration
	// Anew lists the streams that were re-created, and so lost their data.
	Anew []string
}

// Watchdog monitors an Engine. It cannot be restarted after Stop. It is safe for concurrent
// use.
type Watchdog struct {
	replacing atomic.Pointer[string] // the stream being replaced; "" or nil for none

	engine Engine
	opts   Options

	faults       atomic.Pointer[[]Fault] // current faults; nil if there are none
	restarts     atomic.Uint64
	checkStarted atomic.Int64          // of the running check, in Unix nanoseconds; 0 if there is none
	stuckErr     atomic.Pointer[error] // set while the running check is probably stuck
	dead         chan struct{}
	deadErr      error // set before dead is closed

	// Used only by the monitoring goroutine.
	backoff       restartBackoff
	stuck         *stuckDetector   // nil without DetectStuck
	pendingCheck  chan checkResult // receives the running check's result; nil if there is none
	lastHealthy   time.Time        // the last check without faults
	failedSince   time.Time        // when the first stream failed
	missingSince  time.Time        // since when a stream has been continuously missing
	recreated     []string         // by restarts during the current failure
	device        uint64           // of the store directory, at Start
	deviceKnown   bool
	lastWaitCause string // to log each cause only once

	tasks lifecycle.Group
}

// checkResult is the result of one check.
type checkResult struct {
	faults   []Fault
	probed   bool
	probeErr error
}

// New returns a Watchdog that is not yet started.
func New(engine Engine, opts Options) (*Watchdog, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts = opts.withDefaults()
	return &Watchdog{engine: engine, opts: opts, backoff: restartBackoff{opts: opts}, dead: make(chan struct{})}, nil
}

// Start starts monitoring. The engine must already be running.
func (w *Watchdog) Start(context.Context) error {
	if !w.tasks.Start() {
		return ErrStarted
	}
	w.device, w.deviceKnown = volumeOf(w.engine.StoreDir())
	w.lastHealthy = time.Now()
	w.noteAnswer()
	w.tasks.Go(w.run) // canceled by Stop
	return nil
}

// Stop stops monitoring and cancels a running restart. It returns when every goroutine has
// exited or ctx ends, and at once if the store is stuck.
func (w *Watchdog) Stop(ctx context.Context) error {
	w.tasks.Cancel()
	if err := w.Alive(); errors.Is(err, ErrStoreStuck) { // the check will never return
		return err
	}
	if err := w.tasks.Wait(ctx); err != nil {
		return fmt.Errorf("storage: the store is not responding: %w", err)
	}
	return nil
}

// Fault returns the stream's fault, or nil if it accepts writes. It never blocks.
func (w *Watchdog) Fault(stream string) error {
	if err := w.ReplacingErr(stream); err != nil {
		return err
	}
	for _, f := range w.Faults() {
		if f.Stream == stream {
			return f
		}
	}
	return nil
}

// Faults returns the current faults, sorted by stream.
func (w *Watchdog) Faults() []Fault {
	if p := w.faults.Load(); p != nil {
		return *p
	}
	return nil
}

// DetectionDelay returns how late a check may report a change.
func (w *Watchdog) DetectionDelay() time.Duration { return w.opts.Every / 2 }

// Restarts returns the number of server restarts so far.
func (w *Watchdog) Restarts() uint64 { return w.restarts.Load() }

// Alive returns nil while the storage is healthy or may still recover, and an error if the
// process should be restarted.
func (w *Watchdog) Alive() error {
	select {
	case <-w.dead:
		return w.deadErr
	default:
	}
	if err := w.stuckErr.Load(); err != nil {
		return *err
	}
	if started := w.checkStarted.Load(); started != 0 {
		if since := time.Since(time.Unix(0, started)); since >= w.opts.StuckAfter {
			return fmt.Errorf("the storage has not responded for %v", since.Round(time.Second))
		}
	}
	return nil
}

// Dead returns a channel that is closed when the Watchdog gives up and the process must be
// restarted. Alive returns the reason.
func (w *Watchdog) Dead() <-chan struct{} { return w.dead }

// maxChecksPerInterval limits the checks per Options.Every that a flood of logged errors can
// trigger.
const maxChecksPerInterval = 20

func (w *Watchdog) run() {
	ticker := time.NewTicker(w.opts.Every)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			w.checkAndRecover(true)
		case <-w.engine.Troubled():
			w.checkAndRecover(false)
		case <-w.tasks.Done():
			return
		}
		if w.deadErr != nil {
			return
		}
		delay := time.NewTimer(w.opts.Every / maxChecksPerInterval)
		select {
		case <-delay.C:
		case <-w.tasks.Done():
			delay.Stop()
			return
		}
	}
}

// checkAndRecover runs one check, reports any change, and restarts the server if that is
// allowed and would help.
func (w *Watchdog) checkAndRecover(mayRestart bool) {
	found, ok := w.checkWithTimeout(mayRestart)
	if !ok {
		return
	}
	now := time.Now()
	w.setFaults(now, found.faults)
	if len(found.faults) == 0 {
		w.backoff.resetIfStable(now)
		return
	}
	if !found.probed {
		return
	}
	if found.probeErr != nil {
		w.logWait(found.probeErr)
		return
	}
	w.restart()
}

// checkWithTimeout checks the streams, and probes the directory if a restart would help. If the
// check hangs, all streams count as failed until it returns.
func (w *Watchdog) checkWithTimeout(mayRestart bool) (checkResult, bool) {
	if w.pendingCheck == nil {
		result := make(chan checkResult, 1)
		w.pendingCheck = result
		w.checkStarted.Store(time.Now().UnixNano())
		w.tasks.Go(func() { result <- w.check(mayRestart) }) // exits when the disk responds
	}
	timeout := time.NewTimer(w.opts.AnswerTimeout)
	defer timeout.Stop()
	sampling := time.NewTicker(max(w.opts.AnswerTimeout/samplesPerRound, time.Millisecond))
	defer sampling.Stop()
	for r := (round{}); ; {
		select {
		case found := <-w.pendingCheck:
			w.pendingCheck = nil
			w.checkStarted.Store(0)
			w.noteAnswer()
			return found, true
		case <-sampling.C:
			w.observe(&r)
		case <-timeout.C:
			return checkResult{faults: w.faultsForAll(w.judge(r))}, true
		case <-w.tasks.Done():
			return checkResult{}, false
		}
	}
}

func (w *Watchdog) check(mayRestart bool) checkResult {
	found := checkResult{faults: w.inspect()}
	slices.SortFunc(found.faults, func(a, b Fault) int { return strings.Compare(a.Stream, b.Stream) })
	if w.wantsRestart(found.faults) && mayRestart {
		found.probed = true
		found.probeErr = w.probe(found.faults)
	}
	return found
}

// wantsRestart reports whether a restart would help and the backoff allows it. A missing stream
// must be confirmed by a later check, because it may be about to be re-created.
func (w *Watchdog) wantsRestart(faults []Fault) bool {
	now := time.Now()
	failed := false
	missing := false
	for _, f := range faults {
		switch {
		case f.Stays && f.Gone:
			missing = true
		case f.Stays:
			failed = true
		}
	}
	switch {
	case !missing:
		w.missingSince = time.Time{}
	case w.missingSince.IsZero():
		w.missingSince = now
	}
	confirmed := missing && now.Sub(w.missingSince) >= w.opts.Every
	return (failed || confirmed) && !now.Before(w.backoff.next())
}

func (w *Watchdog) probe(faults []Fault) error {
	missing := slices.ContainsFunc(faults, func(f Fault) bool { return f.Gone })
	if device, ok := volumeOf(w.engine.StoreDir()); missing && ok && w.deviceKnown && device != w.device {
		return errOtherVolume
	}
	return probe(w.engine.StoreDir(), probeFile, w.backoff.probeBytes(), w.opts.ProbeFiles)
}

func (w *Watchdog) faultsForAll(cause string) (faults []Fault) {
	for _, name := range w.engine.Streams() {
		faults = append(faults, Fault{Stream: name, Cause: cause, Detail: cause})
	}
	return faults
}

// setFaults stores the current faults and reports new failures or a recovery.
func (w *Watchdog) setFaults(now time.Time, faults []Fault) {
	before := w.Faults()
	if len(faults) == 0 {
		if len(before) > 0 {
			w.reportRecovery(now)
		}
		w.faults.Store(nil)
		w.lastHealthy = now
		return
	}
	w.faults.Store(&faults)
	var failed []Fault
	for _, f := range faults {
		if !slices.ContainsFunc(before, func(b Fault) bool { return b.Stream == f.Stream }) {
			failed = append(failed, f)
		}
	}
	if len(failed) == 0 {
		if cause := faults[0].Cause; cause == causeStuck && cause != before[0].Cause {
			w.opts.Logger.Error("the streams are still not writable", "cause", cause)
		}
		return
	}
	if len(before) == 0 {
		w.failedSince = now
		w.recreated = nil
		w.lastWaitCause = ""
	}
	for _, f := range failed {
		w.opts.Logger.Error("a stream is not writable; requests that need it are rejected until it recovers", "stream", f.Stream, "cause", f.Cause, "detail", f.Detail)
	}
	w.opts.OnChange(Change{Failed: failed, Good: w.lastHealthy})
}

func (w *Watchdog) reportRecovery(now time.Time) {
	downtime := now.Sub(w.failedSince).Round(time.Millisecond)
	w.opts.Logger.Info("all streams are writable again", "after", downtime)
	w.opts.OnChange(Change{Recovered: true, Lasted: downtime, Anew: w.recreated})
	w.recreated = nil
}

// logWait logs why the restart is delayed, once per cause.
func (w *Watchdog) logWait(probeErr error) {
	cause := Cause(probeErr.Error())
	if errors.Is(probeErr, errOtherVolume) {
		cause = probeErr.Error()
	}
	if cause == w.lastWaitCause {
		return
	}
	w.lastWaitCause = cause
	w.opts.Logger.Warn("the NATS server will restart once the stream directory is writable", "folder", w.engine.StoreDir(), "now", probeErr)
}

// restart restarts the server. All streams count as failed in the meantime.
func (w *Watchdog) restart() {
	restarting := w.faultsForAll("the NATS server is restarting")
	w.faults.Store(&restarting)
	w.opts.Logger.Warn("restarting the embedded NATS server because its streams are not writable")
	ctx, cancel := context.WithTimeout(w.tasks.Context(), w.opts.RestartTimeout)
	recreated, err := w.engine.Restart(ctx)
	cancel()
	if w.tasks.Context().Err() != nil {
		return
	}
	w.restarts.Add(1)
	for _, name := range recreated {
		w.opts.Logger.Error("a stream was re-created empty; its stored data is lost", "stream", name)
	}
	w.recreated = append(w.recreated, recreated...)
	giveUp := w.backoff.recordRestart(time.Now(), err == nil)
	if err == nil {
		if found, ok := w.checkWithTimeout(false); ok {
			w.setFaults(time.Now(), found.faults)
		}
		return
	}
	w.opts.Logger.Error("failed to restart the NATS server", "error", err, "again", w.backoff.next().Sub(w.backoff.lastRestart))
	if giveUp || errors.Is(err, ErrStuck) {
		w.giveUp(fmt.Errorf("cannot recover the streams without restarting the process: %w", err))
	}
}

// giveUp stops the Watchdog permanently. It must be called only once.
func (w *Watchdog) giveUp(err error) {
	if w.stuck != nil && (errors.Is(err, ErrStoreStuck) || errors.Is(err, ErrStuck)) {
		w.stuck.logGoroutines(err)
	}
	w.deadErr = err
	close(w.dead)
}
