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

// Engine is who has the streams.
type Engine interface {
	// Streams are the names of all.
	Streams() []string
	// Inspect says of each that cannot store why. It asks the disk, which may hang.
	Inspect() []Fault
	// Troubled is signalled when something may have happened to a stream.
	Troubled() <-chan struct{}
	// StoreDir is the folder of the streams.
	StoreDir() string
	// Restart puts a new server in the place of the one that runs, on the same
	// folder, and returns the streams that began anew. It is an ErrStuck when the
	// old one does not end.
	Restart(ctx context.Context) (recreated []string, err error)
}

// Change is what a Watch tells.
type Change struct {
	// Failed are the streams that have failed now.
	Failed []Fault
	// Good is when all was well for the last time, with Failed.
	Good time.Time
	// Recovered: all streams store again, and count as well as soon as OnChange has
	// returned. The rest goes with it.
	Recovered bool
	// Lasted is how long it has lasted.
	Lasted time.Duration
	// Anew are streams that began anew: what was stored in them is gone.
	Anew []string
}

// Watch watches an Engine. New makes it, Start and Stop are its one life. Safe for
// concurrent use.
type Watchdog struct {
	replacing atomic.Pointer[string] // the stream, "" or nil for none

	engine Engine
	opts   Options

	faults       atomic.Pointer[[]Fault] // of now; nil: none
	restarts     atomic.Uint64
	checkStarted atomic.Int64 // when the look under way began, in Unix nanoseconds; 0: none is
	dead         chan struct{}
	deadErr      error // set before dead is closed

	// Of the goroutine that watches:
	backoff       restartBackoff
	pendingCheck  chan checkResult // of the look under way; nil: none is
	lastHealthy   time.Time        // the last look at which all was well
	failedSince   time.Time        // when the first stream failed
	missingSince  time.Time        // when one was missing first, since when it is
	recreated     []string         // in restarts since then
	device        uint64           // of the folder, at the start
	deviceKnown   bool             // device is
	lastWaitCause string           // for what, as was logged

	tasks lifecycle.Group
}

// finding is what one look has found.
type checkResult struct {
	faults   []Fault
	probed   bool
	probeErr error
}

// New makes a Watch and starts nothing.
func New(engine Engine, opts Options) (*Watchdog, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts = opts.withDefaults()
	return &Watchdog{engine: engine, opts: opts, backoff: restartBackoff{opts: opts}, dead: make(chan struct{})}, nil
}

// Start begins to watch; the engine runs by now.
func (w *Watchdog) Start(context.Context) error {
	if !w.tasks.Start() {
		return ErrStarted
	}
	w.device, w.deviceKnown = volumeOf(w.engine.StoreDir())
	w.lastHealthy = time.Now()
	w.tasks.Go(w.run) // ends with Stop
	return nil
}

// Stop ends the watch, and a restart that is under way. It returns when every
// goroutine has ended or the context has.
func (w *Watchdog) Stop(ctx context.Context) error {
	w.tasks.Cancel()
	if err := w.tasks.Wait(ctx); err != nil {
		return fmt.Errorf("storage: the disk is not responding: %w", err)
	}
	return nil
}

// Fault is nil when the stream stores, else the Fault. It never waits.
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

// Faults are the faults of now, by stream.
func (w *Watchdog) Faults() []Fault {
	if p := w.faults.Load(); p != nil {
		return *p
	}
	return nil
}

// LookTime is by how much what a look says may be late.
func (w *Watchdog) DetectionDelay() time.Duration { return w.opts.Every / 2 }

// Restarts is how many servers were started in place of one that failed.
func (w *Watchdog) Restarts() uint64 { return w.restarts.Load() }

// Alive is nil as long as it makes sense to let the process live: all is well, or
// it may become so by itself.
func (w *Watchdog) Alive() error {
	select {
	case <-w.dead:
		return w.deadErr
	default:
	}
	if started := w.checkStarted.Load(); started != 0 {
		if since := time.Since(time.Unix(0, started)); since >= w.opts.StuckAfter {
			return fmt.Errorf("the storage has not responded for %v", since.Round(time.Second))
		}
	}
	return nil
}

// Dead is closed when only a new process helps; Alive says why. Nothing more is tried
// then.
func (w *Watchdog) Dead() <-chan struct{} { return w.dead }

// troubledPerLook: a server that logs errors without end has the streams looked at
// so much more often than every Options.Every, and no more.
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
		case <-w.dead:
			return
		case <-w.tasks.Done():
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

// once looks, says what has changed, and starts a new server if it may and that helps.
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

// ask looks at the streams, and at the folder when a new server would help. The
// disk may hang: then all streams count as failing until it answers.
func (w *Watchdog) checkWithTimeout(mayRestart bool) (checkResult, bool) {
	if w.pendingCheck == nil {
		result := make(chan checkResult, 1)
		w.pendingCheck = result
		w.checkStarted.Store(time.Now().UnixNano())
		w.tasks.Go(func() { result <- w.check(mayRestart) }) // ends when the disk has answered
	}
	timeout := time.NewTimer(w.opts.AnswerTimeout)
	defer timeout.Stop()
	select {
	case found := <-w.pendingCheck:
		w.pendingCheck = nil
		w.checkStarted.Store(0)
		return found, true
	case <-timeout.C:
		return checkResult{faults: w.faultsForAll("the disk is not responding")}, true
	case <-w.tasks.Done():
		return checkResult{}, false
	}
}

func (w *Watchdog) check(mayRestart bool) checkResult {
	found := checkResult{faults: w.inspect()}
	slices.SortFunc(found.faults, func(a, b Fault) int { return strings.Compare(a.Stream, b.Stream) })
	if w.wantsRestart(found.faults) && mayRestart {
		found.probed, found.probeErr = true, w.probe(found.faults)
	}
	return found
}

// wantsRestart is true when a new server would help and may be started. One that is
// missing is looked at once more: somebody may be about to make it anew.
func (w *Watchdog) wantsRestart(faults []Fault) bool {
	now := time.Now()
	failed, missing := false, false
	for _, f := range faults {
		failed = failed || f.Stays && !f.Gone
		missing = missing || f.Stays && f.Gone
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
	return probe(w.engine.StoreDir(), w.backoff.probeBytes(), w.opts.ProbeFiles)
}

func (w *Watchdog) faultsForAll(cause string) (faults []Fault) {
	for _, name := range w.engine.Streams() {
		faults = append(faults, Fault{Stream: name, Cause: cause, Detail: cause})
	}
	return faults
}

// tell makes the faults those of now, and says what is new.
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
		return
	}
	if len(before) == 0 {
		w.failedSince, w.recreated, w.lastWaitCause = now, nil, ""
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

// logWait says, once for each reason, what a new server waits for.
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

// restart starts a new server. Nothing is stored meanwhile.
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

// die is called once: the watch ends with it.
func (w *Watchdog) giveUp(err error) {
	w.deadErr = err
	close(w.dead)
}
