//go:build unix

package subprocess

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// censusInterval is the time between two checks whether the command's processes have ended.
	censusInterval = 25 * time.Millisecond
	// killTimeout is how long a process may take to die of SIGKILL.
	killTimeout = 5 * time.Second
	// suspendTimeout is how long a process may take to act on SIGSTOP.
	suspendTimeout = 2 * time.Second
	// maxFreezeRounds ends the pursuit of processes that cannot be suspended.
	maxFreezeRounds   = 10
	maxNamedSurvivors = 5
)

// freeze suspends the command's processes, so that none can start another group, or react to the
// end of another, before all have got their signal.
func (t *tree) freeze() (c census, frozen []int) {
	for range maxFreezeRounds {
		before := len(frozen)
		c = t.count()
		for _, target := range c.targets {
			if !slices.Contains(frozen, target) {
				frozen = append(frozen, target)
				kill(target, syscall.SIGSTOP)
			}
		}
		if len(frozen) == before {
			break
		}
	}
	return c, frozen
}

// awaitSuspension repeats the census of a freeze until the processes have acted on SIGSTOP. Only then
// is a signal mask reliable: a process in sigwait does not seem to block the signals that it waits for.
func (t *tree) awaitSuspension(c census) census {
	isLate := func(p process) bool { return p.runnable && kill(p.pid, 0) }
	deadline := time.Now().Add(suspendTimeout)
	for slices.ContainsFunc(c.members, isLate) && time.Now().Before(deadline) {
		time.Sleep(censusInterval)
		c = t.count()
	}
	return c
}

// terminate sends SIGTERM to the command's processes. It reports whether one can notice that, and
// whether it is certain to end one. Processes that they start afterwards, to clean up, do not get it.
func (t *tree) terminate() (noticed, fatal bool) {
	c, frozen := t.freeze()
	c = t.awaitSuspension(c)
	for _, p := range c.members {
		if !p.zombie && kill(p.pid, 0) {
			willDie := p.diesOfTerm && !p.runnable
			noticed = noticed || !p.ignoresTerm
			fatal = fatal || willDie
		}
	}
	for _, target := range c.targets {
		kill(target, syscall.SIGTERM)
	}
	for _, target := range slices.Backward(frozen) { // so that no parent finds its child suspended
		kill(target, syscall.SIGCONT)
	}
	return noticed, fatal
}

// kill sends SIGKILL until the command has no processes, and calls reap in between. It reports
// whether it has ended one. The error names those that go on.
func (t *tree) kill(reap func()) (fatal bool, survivors error) {
	for deadline := time.Now().Add(killTimeout); ; time.Sleep(censusInterval) {
		reap()
		c := t.count()
		dying := slices.ContainsFunc(c.unknown, func(p process) bool { return p.zombie })
		for _, p := range c.members {
			reached := kill(p.pid, 0)
			if reached && !p.zombie {
				fatal = true
			}
		}
		for _, target := range c.targets {
			// Only a lack of permission is final. A process that has just gone may have left a child.
			if err := syscall.Kill(target, syscall.SIGKILL); err != syscall.EPERM {
				dying = true
			}
		}
		if !dying || time.Now().After(deadline) {
			return fatal, c.survivors()
		}
	}
}

func (c census) survivors() error {
	switch {
	case len(c.members) > 0:
		return fmt.Errorf("the command goes on: cannot stop %s", describe(c.members))
	case len(c.unknown) > 0:
		return fmt.Errorf("the command may go on: cannot tell whether it has started %s", describe(c.unknown))
	}
	return nil
}

func describe(processes []process) string {
	var names []string
	for _, p := range processes[:min(len(processes), maxNamedSurvivors)] {
		names = append(names, fmt.Sprintf("process %d %q", p.pid, p.name))
	}
	if more := len(processes) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
