//go:build unix

package subprocess

import (
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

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
	signals  chan os.Signal
	terminal *terminal // nil without a controlling terminal
	ending   bool      // the command was told to end
}

func newGroup() *group {
	g := &group{signals: make(chan os.Signal, 16), terminal: openTerminal()}
	forwarded := slices.Concat(endingSignals, otherSignals)
	if g.terminal != nil {
		forwarded = append(forwarded, syscall.SIGTSTP)
	}
	// What is ignored, as under nohup, stays ignored for the command.
	signal.Notify(g.signals, slices.DeleteFunc(forwarded, signal.Ignored)...)
	surviveBrokenPipe()
	return g
}

func (g *group) start(path string, args []string, attr *os.ProcAttr) error {
	attr.Sys = &syscall.SysProcAttr{Setpgid: true}
	process, err := os.StartProcess(path, args, attr)
	if errors.Is(err, syscall.ENOEXEC) { // a script without #!, as in execvp
		process, err = os.StartProcess("/bin/sh", append([]string{"sh", path}, args[1:]...), attr)
	}
	if err != nil {
		return err
	}
	if g.id = process.Pid; g.terminal != nil {
		g.terminal.attach(g.id)
	}
	return process.Release() // its Wait does not report suspensions
}

// kill sends a signal, and reports whether anything received it.
func kill(pid int, s syscall.Signal) bool { return syscall.Kill(pid, s) == nil }

type stateChange struct {
	syscall.WaitStatus
	err error
}

// watch reports each suspension of the command, and then its exit.
func (g *group) watch(changes chan<- stateChange) {
	for {
		var c stateChange
		if _, c.err = syscall.Wait4(g.id, &c.WaitStatus, syscall.WUNTRACED, nil); errors.Is(c.err, syscall.EINTR) {
			continue
		}
		if changes <- c; c.err != nil || c.Exited() || c.Signaled() {
			return
		}
	}
}

func (g *group) wait(stop <-chan struct{}, grace time.Duration) (exit Exit) {
	defer guard(g.id)()
	changes := make(chan stateChange)
	go g.watch(changes)
	var graceEnded <-chan time.Time // nil outside the grace period
	for {
		select {
		case s := <-g.signals:
			g.forward(s.(syscall.Signal))
		case <-stop:
			stop, exit.Stopped, graceEnded = nil, true, time.After(grace)
			adoptOrphans()
			g.forward(syscall.SIGTERM)
		case <-graceEnded:
			graceEnded = nil
			kill(-g.id, syscall.SIGKILL)
		case c := <-changes:
			if g.terminal != nil {
				g.terminal.commandChanged(c.WaitStatus)
			}
			switch {
			case c.err != nil:
				exit.Code, exit.Err = 1, c.err
			case c.Signaled():
				exit.Code = 128 + int(c.Signal())
			case c.Exited():
				exit.Code = c.ExitStatus()
			default:
				continue
			}
			if graceEnded != nil {
				g.endDescendants(graceEnded)
			}
			return exit
		}
	}
}

func (g *group) forward(s syscall.Signal) {
	if s == syscall.SIGCONT && g.terminal != nil {
		g.terminal.resume()
		return
	}
	kill(-g.id, s)
	if slices.Contains(endingSignals, os.Signal(s)) {
		g.ending = true
		kill(-g.id, syscall.SIGCONT) // a suspended process would not act on it
	}
}

// endDescendants waits until the group is empty, and kills it when the grace period ends first.
func (g *group) endDescendants(graceEnded <-chan time.Time) {
	for kill(-g.id, 0) {
		if reaped, _ := syscall.Wait4(-g.id, nil, syscall.WNOHANG, nil); reaped > 0 {
			continue
		}
		select {
		case <-graceEnded:
			kill(-g.id, syscall.SIGKILL)
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// awaitOutput waits for finished. It gives up, and returns false, if this process was told to end
// and the reader of its output is stuck.
func (g *group) awaitOutput(finished <-chan struct{}) bool {
	for !g.ending {
		select {
		case <-finished:
			return true
		case s := <-g.signals:
			g.ending = slices.Contains(endingSignals, s)
		}
	}
	return !pause.For(finished, blockedOutputTimeout)
}

func (g *group) close() {
	signal.Stop(g.signals)
	if g.terminal != nil {
		g.terminal.close()
	}
}
