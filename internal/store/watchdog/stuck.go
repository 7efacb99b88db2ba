package watchdog

import (
	"fmt"
	"log/slog"
	"runtime/pprof"
	"slices"
	"strings"
	"time"
)

// A check that does not return waits for the disk, or for a lock of the server. Whoever holds that
// lock for a good reason is always computing or in a system call, however slow the machine. So each
// AnswerTimeout is one round, which samples the process and writes a test file:
//
//	the test write fails or hangs, or a system call does   the disk    no evidence
//	at times, nothing computes or is in a system call      a deadlock  the round's length
//	it computes, mostly without system calls               a loop?     the CPU time, reduced
//	otherwise                                              it is slow  no evidence
//
// A paused process takes no samples and a starved one uses little CPU, so neither gives evidence.

// Causes for a check that does not return.
const (
	causeDisk  = "the disk is not responding"
	causeSlow  = "the store is not responding, although the disk works"
	causeStuck = "the store is stuck, although the disk works"
)

const (
	// deadlockFactor is how much sooner than Options.StuckAfter a deadlock is certain.
	deadlockFactor  = 6
	samplesPerRound = 100
	// minIdleSamples keeps a few miscounts of the scheduler from being evidence.
	minIdleSamples = 5
	// baselineChecks is how many healthy checks show the system calls that never return, such as the
	// wait for a signal.
	baselineChecks = 120

	// The test write is small, because a new process helps even if the disk is nearly full.
	stuckProbeFile  = "stuck.tmp"
	stuckProbeBytes = 512
)

// stuckDetector is used only by the monitoring goroutine.
type stuckDetector struct {
	sample  func() Activity
	dumpLog *slog.Logger

	restingSyscalls []uint64      // at the latest healthy checks
	evidence        time.Duration // against the running check
	probe           chan error    // receives the running test write's result; nil if there is none
}

// round holds the samples of one AnswerTimeout.
type round struct {
	samples, withoutSyscalls, idle int
	firstCPU, lastCPU              time.Duration
}

// DetectStuck makes the Watchdog give up on a server that is stuck while its disk works. It then writes
// the stacks of all goroutines to dumpLog, which must not truncate them. Call it before Start.
func (w *Watchdog) DetectStuck(sample func() Activity, dumpLog *slog.Logger) {
	w.stuck = &stuckDetector{sample: sample, dumpLog: dumpLog}
}

// noteAnswer records that a check has returned.
func (w *Watchdog) noteAnswer() {
	d := w.stuck
	if d == nil {
		return
	}
	d.evidence = 0
	d.restingSyscalls = append(d.restingSyscalls[max(0, len(d.restingSyscalls)-baselineChecks):], d.sample().Syscalls)
	w.stuckErr.Store(nil)
}

// observe adds a sample to the round. The test write begins when the check is clearly late.
func (w *Watchdog) observe(r *round) {
	d := w.stuck
	if d == nil {
		return
	}
	a := d.sample()
	if r.samples == 0 {
		r.firstCPU = a.CPU
	}
	r.samples++
	r.lastCPU = a.CPU
	if a.Syscalls <= slices.Min(d.restingSyscalls) {
		r.withoutSyscalls++
		if !a.Computing {
			r.idle++
		}
	}
	if r.samples == minIdleSamples && (d.probe == nil || len(d.probe) > 0) { // a result that was late is outdated
		result := make(chan error, 1)
		d.probe = result
		w.tasks.Go(func() { result <- probe(w.engine.StoreDir(), stuckProbeFile, stuckProbeBytes, 1) }) // exits when the disk responds
	}
}

// judge ends a round in which the check has not returned, and returns the cause. It gives up if the
// evidence suffices.
func (w *Watchdog) judge(r round) (cause string) {
	d := w.stuck
	if d == nil {
		return causeDisk
	}
	if cause := d.diskFault(r); cause != "" {
		d.evidence = 0
		w.stuckErr.Store(nil)
		return cause
	}
	switch restored := w.replacing.Load(); {
	case restored != nil && *restored != "": // a restore may wait for its client
		return causeSlow
	case r.idle >= minIdleSamples:
		d.evidence += w.opts.AnswerTimeout
	case r.withoutSyscalls >= r.samples/2:
		d.evidence += min(r.lastCPU-r.firstCPU, w.opts.AnswerTimeout) / deadlockFactor
	}
	limit := w.opts.StuckAfter / deadlockFactor
	if d.evidence >= limit/2 {
		waited := time.Since(time.Unix(0, w.checkStarted.Load())).Round(time.Second)
		err := fmt.Errorf("%w: the NATS server has not responded for %v", ErrStoreStuck, waited)
		w.stuckErr.Store(&err)
		if d.evidence >= limit {
			w.giveUp(err)
		}
	} else if r.idle < minIdleSamples {
		return causeSlow
	}
	return causeStuck
}

// diskFault returns why the disk did not work during the round, or "" if it did.
func (d *stuckDetector) diskFault(r round) (cause string) {
	select {
	case err := <-d.probe:
		d.probe = nil
		if err != nil {
			return Cause(err.Error())
		}
	default:
		return causeDisk
	}
	if r.withoutSyscalls == 0 { // one file can hang while others work
		return causeDisk
	}
	return ""
}

// logGoroutines logs the stacks, without the values of arguments. Equal stacks appear once.
func (d *stuckDetector) logGoroutines(reason error) {
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a Builder does not fail
	d.dumpLog.Error("giving up on the NATS server; include the following goroutine stacks in a bug report", "error", reason)
	// One record each, because log collectors cut long lines.
	for stack := range strings.SplitSeq(strings.TrimSpace(stacks.String()), "\n\n") {
		d.dumpLog.Error("goroutines", "stack", stack)
	}
}
