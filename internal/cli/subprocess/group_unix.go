//go:build unix

package subprocess

import (
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// The signals that are forwarded to the command.
var (
	endingSignals = []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM}
	otherSignals  = []os.Signal{syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGWINCH, syscall.SIGCONT}
)

// blockedOutputTimeout limits the wait for the reader of the output after a signal or a stop has
// ended the command.
const blockedOutputTimeout = 10 * time.Second

// group is the command's process group.
type group struct {
	id       int
	tree     *tree
	signals  chan os.Signal
	children chan os.Signal // SIGCHLD
	terminal *terminal      // nil without a controlling terminal
	ptys     []*pseudoTerminal
	ending   bool // this process has got one of endingSignals
	exited   bool
	exit     Exit

	sentinel        int // only with a terminal
	dismissSentinel func()
}

func newGroup() *group {
	g := &group{tree: newTree(), signals: make(chan os.Signal, 16), children: make(chan os.Signal, 1), terminal: openTerminal()}
	forwarded := slices.Concat(endingSignals, otherSignals)
	if g.terminal != nil {
		forwarded = append(forwarded, syscall.SIGTSTP)
	}
	// What is ignored, as under nohup, stays ignored for the command.
	signal.Notify(g.signals, slices.DeleteFunc(forwarded, signal.Ignored)...)
	signal.Notify(g.children, syscall.SIGCHLD)
	surviveBrokenPipe()
	return g
}

// connect returns the two ends of a channel for one output stream.
func (g *group) connect(to *output, allowTerminal bool) (r, w *os.File, err error) {
	to.handOver = g.tree.startRelay
	if allowTerminal {
		if p, r, w := openPseudoTerminal(to.file); p != nil {
			g.ptys = append(g.ptys, p)
			to.isTerminal = true
			to.beforeWrite = p.copyModes
			return r, w, nil
		}
	}
	return os.Pipe()
}

func (g *group) environment() []string { return []string{g.tree.environment()} }

func (g *group) start(path string, args []string, attr *os.ProcAttr) error {
	attr.Sys = &syscall.SysProcAttr{Setpgid: true}
	process, err := os.StartProcess(path, args, attr)
	if errors.Is(err, syscall.ENOEXEC) { // a script without #!, as in execvp
		process, err = os.StartProcess("/bin/sh", append([]string{"sh", path}, args[1:]...), attr)
	}
	if err != nil {
		return err
	}
	keepDescriptorsFromHelpers()
	g.id = process.Pid
	g.tree.group = process.Pid
	g.tree.session, _ = unix.Getsid(0) // cannot fail for the caller
	if g.terminal != nil {
		g.sentinel, g.dismissSentinel = g.tree.startSentinel() // it must not inherit what attach ignores
		g.terminal.attach(g.id)
	}
	for _, p := range g.ptys {
		p.attach(g.terminal)
	}
	return process.Release() // its Wait does not report suspensions
}

// kill sends a signal, and reports whether anything received it.
func kill(pid int, s syscall.Signal) bool { return syscall.Kill(pid, s) == nil }

// reap handles what has happened to the children, which include adopted orphans.
func (g *group) reap() {
	for {
		var s syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &s, syscall.WNOHANG|syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil && !g.exited:
			g.exited = true
			g.exit.Code = 1
			g.exit.Err = err
		case pid <= 0:
			return
		case pid == g.id && !g.exited:
			g.commandChanged(s)
		case s.Exited(), s.Signaled():
			g.tree.helpers.Delete(pid)
		case pid == g.sentinel && !g.exited && needsTerminal(s):
			g.terminal.commandChanged(s)
		}
	}
}

func (g *group) commandChanged(s syscall.WaitStatus) {
	for _, p := range g.ptys {
		p.copyModes()
	}
	if g.terminal != nil {
		g.terminal.commandChanged(s)
	}
	switch {
	case s.Signaled():
		g.exited = true
		g.exit.Code = 128 + int(s.Signal())
	case s.Exited():
		g.exited = true
		g.exit.Code = s.ExitStatus()
	}
}

func (g *group) wait(stop <-chan struct{}, grace time.Duration, onUnstoppable func(error)) Exit {
	defer g.tree.startGuard()()
	graceEnded := g.awaitCommand(stop, grace, onUnstoppable)
	if g.exit.Stopped {
		g.endDescendants(graceEnded)
	}
	return g.exit
}

// awaitCommand returns when the command itself has exited. The channel is nil unless a grace
// period is under way.
func (g *group) awaitCommand(stop <-chan struct{}, grace time.Duration, onUnstoppable func(error)) (graceEnded <-chan time.Time) {
	if g.terminal != nil {
		defer g.dismissSentinel()
	}
	var ticks <-chan time.Time
	if len(g.ptys) > 0 {
		ticks = time.Tick(pseudoTerminalInterval)
	}
	for g.reap(); !g.exited; g.reap() {
		select {
		case <-g.children:
		case s := <-g.signals:
			g.forward(s.(syscall.Signal))
		case <-ticks:
			for _, p := range g.ptys {
				if p.update() {
					kill(-g.id, syscall.SIGWINCH)
				}
			}
		case <-stop:
			g.reap()
			if !g.exited {
				stop = nil
				graceEnded = g.terminate(grace)
			}
		case <-graceEnded:
			graceEnded = nil
			g.kill()
			if !g.exited && g.exit.Survivors != nil {
				onUnstoppable(g.exit.Survivors)
			}
		}
	}
	return graceEnded
}

func (g *group) forward(s syscall.Signal) {
	switch {
	case s == syscall.SIGCONT && g.terminal != nil:
		g.terminal.resume()
		return
	case s == syscall.SIGWINCH:
		for _, p := range g.ptys {
			p.copySize()
		}
	}
	kill(-g.id, s)
	if slices.Contains(endingSignals, os.Signal(s)) {
		g.ending = true
		kill(-g.id, syscall.SIGCONT) // a suspended process would not act on it
	}
}

func (g *group) terminate(grace time.Duration) (graceEnded <-chan time.Time) {
	g.exit.Stopped = true
	g.exit.Signalled, g.exit.Interrupted = g.tree.terminate()
	return time.After(grace)
}

func (g *group) kill() {
	fatal, survivors := g.tree.kill(g.reap)
	g.exit.Interrupted = g.exit.Interrupted || fatal
	g.exit.Survivors = survivors
}

// endDescendants waits until the command has no processes, and kills them when the grace period
// ends first.
func (g *group) endDescendants(graceEnded <-chan time.Time) {
	for g.reap(); graceEnded != nil && len(g.tree.count().members) > 0; g.reap() {
		select {
		case <-graceEnded:
			graceEnded = nil
		case <-time.After(censusInterval):
		}
	}
	g.kill()
}

// stopRest ends the processes that the command has left behind.
func (g *group) stopRest(grace time.Duration) (survivors error) {
	g.reap()
	g.endDescendants(g.terminate(grace))
	return g.exit.Survivors
}

// findsAll reports whether a stop finds every process of the command.
func (g *group) findsAll() bool { return g.tree.count().complete }

// awaitOutput waits for finished. It gives up, and returns false, if this process was told to end
// and the reader of its output is stuck.
func (g *group) awaitOutput(finished <-chan struct{}) bool {
	for !g.ending && !g.exit.Stopped {
		select {
		case <-finished:
			return true
		case s := <-g.signals:
			g.ending = slices.Contains(endingSignals, s)
		}
	}
	return !pause.For(finished, blockedOutputTimeout)
}

// wasToldToEnd also counts a signal that the command has got directly, and exited on first.
func (g *group) wasToldToEnd() bool {
	for len(g.signals) > 0 {
		g.ending = slices.Contains(endingSignals, <-g.signals) || g.ending
	}
	return g.ending
}

func (g *group) close() {
	signal.Stop(g.signals)
	signal.Stop(g.children)
	for _, p := range g.ptys {
		p.close()
	}
	if g.terminal != nil {
		g.terminal.close()
	}
}
