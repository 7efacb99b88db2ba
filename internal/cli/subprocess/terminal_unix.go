//go:build unix

package subprocess

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// terminal does job control for the command. Only one process group can read from a terminal, and
// ours may include a pager or the calling script. In that case the command gets the terminal only
// when it tries to use it, which suspends it with SIGTTIN or SIGTTOU.
type terminal struct {
	fd           int
	own, command int  // process groups
	wanted       bool // the command has the terminal whenever this job is in the foreground
	interrupt    int  // the target of the SIGINT that close sends; 0 for none
}

// openTerminal returns the controlling terminal, or nil.
func openTerminal() *terminal {
	fd, err := unix.Open("/dev/tty", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	return &terminal{fd: fd, own: syscall.Getpgrp()}
}

// attach must be called after the command has started, so that it does not inherit the ignored
// signal.
func (t *terminal) attach(command int) {
	signal.Ignore(syscall.SIGTTOU) // this process writes, and takes the terminal back, from the background
	t.command = command
	t.wanted = t.own == os.Getpid() && term.IsTerminal(unix.Stdin) && term.IsTerminal(unix.Stdout)
	if t.wanted {
		t.resume()
	}
}

func (t *terminal) isForeground(group int) bool {
	foreground, err := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	return err == nil && foreground == group
}

func (t *terminal) inForeground() bool { return t.isForeground(t.own) || t.isForeground(t.command) }

// hasInput reports whether the user has typed something for this job that nothing has read.
func (t *terminal) hasInput() bool {
	input := []unix.PollFd{{Fd: int32(t.fd), Events: unix.POLLIN}}
	_, err := unix.Poll(input, 0)
	return err == nil && input[0].Revents&unix.POLLIN != 0 && t.inForeground()
}

// takeInput returns what the user has typed, without waiting.
func (t *terminal) takeInput() []byte {
	if t.pass(t.command, t.own) {
		defer t.pass(t.own, t.command)
	}
	if !t.isForeground(t.own) {
		return nil
	}
	input := make([]byte, 1024)
	n, _ := unix.Read(t.fd, input) // fails if another process was faster
	return input[:max(n, 0)]
}

// pass moves the terminal between two groups, and reports whether the first one had it.
func (t *terminal) pass(from, to int) bool {
	return t.isForeground(from) && unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, to) == nil
}

func (t *terminal) resume() {
	if t.wanted {
		t.pass(t.own, t.command)
	}
	kill(-t.command, syscall.SIGCONT)
}

// needsTerminal reports whether a process was suspended because its group has used the terminal.
func needsTerminal(s syscall.WaitStatus) bool {
	return s.StopSignal() == syscall.SIGTTIN || s.StopSignal() == syscall.SIGTTOU
}

// commandChanged shows the shell what happened to the command.
func (t *terminal) commandChanged(s syscall.WaitStatus) {
	// While the command had the terminal, the rest of our group missed Ctrl-C and Ctrl-Z.
	target := os.Getpid()
	hadTerminal := t.pass(t.command, t.own)
	if hadTerminal {
		target = -t.own
	}
	session, _ := unix.Getsid(0) // cannot fail for the caller
	switch {
	case s.Exited():
	case s.Signaled():
		if s.Signal() == syscall.SIGINT && t.isForeground(t.own) && session != os.Getpid() {
			t.interrupt = target
		}
	case needsTerminal(s):
		t.wanted = true
		if t.isForeground(t.own) {
			t.resume()
		} else {
			kill(-t.own, syscall.SIGTTIN)
		}
	case s.StopSignal() != syscall.SIGTSTP && !hadTerminal: // whoever sent SIGSTOP resumes it
	case session == t.own: // no shell could resume this job, as under `ssh -t`
		t.resume()
	default:
		kill(target, syscall.SIGSTOP) // Go cannot restore the default action of SIGTSTP
	}
}

func (t *terminal) close() {
	_ = unix.Close(t.fd) // nothing was written
	if t.interrupt != 0 && kill(t.interrupt, syscall.SIGINT) {
		time.Sleep(time.Second) // another thread may receive the signal
	}
}
