//go:build unix

package subprocess

import (
	"os"
	"sync"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// pseudoTerminalInterval is the time between two updates of a pseudoTerminal. Nothing signals a
// change of modes, and only the foreground group gets SIGWINCH.
const pseudoTerminalInterval = 40 * time.Millisecond

// pseudoTerminal stands in for the terminal that an output stream goes to, so that the command
// does not buffer its lines. It is not the command's controlling terminal: input, /dev/tty and job
// control stay with the real one, and background processes get no SIGHUP when the command exits.
// It is safe for concurrent use.
type pseudoTerminal struct {
	master, real int

	mu       sync.Mutex // guards the fields below
	attached bool
	job      *terminal // nil without a controlling terminal
	size     unix.Winsize
	// initial are the pseudo-terminal's first modes, and copied those that the real one has from it.
	initial, copied unix.Termios
	original        unix.Termios // of the real terminal
	keysWaiting     bool
}

// openPseudoTerminal returns a stand-in for real, and its two ends. It returns nil if real is not a
// terminal, or the system has none to give.
func openPseudoTerminal(real *os.File) (p *pseudoTerminal, r, w *os.File) {
	p = &pseudoTerminal{real: int(real.Fd())}
	original, err := unix.IoctlGetTermios(p.real, getModes)
	if err != nil {
		return nil, nil, nil
	}
	master, w, err := pty.Open()
	if err != nil {
		return nil, nil, nil
	}
	defer master.Close()
	modes := *original
	modes.Oflag &^= unix.OPOST // the real terminal turns LF into CRLF
	if err = unix.IoctlSetTermios(int(w.Fd()), setModes, &modes); err == nil {
		r, err = interruptible(master)
	}
	if err == nil {
		if p.master, err = unix.FcntlInt(master.Fd(), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			_ = unix.SetNonblock(p.master, true) // Fd has cleared it for all copies; it has worked before
			p.original = *original
			p.initial = modes
			p.copied = modes
			if stored, err := unix.IoctlGetTermios(p.master, getModes); err == nil { // it may lack some bits
				p.initial = *stored
				p.copied = *stored
			}
			p.copySize()
			return p, r, w
		}
		r.Close()
	}
	w.Close()
	return nil, nil, nil
}

// interruptible returns a copy of f that has read deadlines.
func interruptible(f *os.File) (*os.File, error) {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	_ = unix.SetNonblock(fd, true) // otherwise the deadline fails
	copied := os.NewFile(uintptr(fd), f.Name())
	if err := copied.SetReadDeadline(time.Time{}); err != nil {
		copied.Close()
		return nil, err
	}
	return copied, nil
}

func (p *pseudoTerminal) attach(job *terminal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.attached = true
	p.job = job
}

// update brings the two terminals into line, and reports whether the size has changed.
func (p *pseudoTerminal) update() (resized bool) {
	p.copyModes()
	p.passKeys()
	return p.copySize()
}

func (p *pseudoTerminal) copySize() (resized bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	size, err := unix.IoctlGetWinsize(p.real, unix.TIOCGWINSZ)
	if err != nil || *size == p.size {
		return false
	}
	p.size = *size
	return unix.IoctlSetWinsize(p.master, unix.TIOCSWINSZ, size) == nil
}

// copyModes applies the modes that the command has set to the real terminal. Curses sets them on
// its output, and expects them on its input.
func (p *pseudoTerminal) copyModes() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.attached {
		return
	}
	if modes, err := unix.IoctlGetTermios(p.master, getModes); err == nil {
		p.setRealModes(*modes)
	}
}

func (p *pseudoTerminal) setRealModes(modes unix.Termios) {
	if modes == p.copied {
		return
	}
	if p.job != nil && !p.job.inForeground() {
		return
	}
	p.copied = modes
	modes.Oflag |= p.original.Oflag & unix.OPOST
	_ = unix.IoctlSetTermios(p.real, setModes, &modes) // fails after a hangup
}

// passKeys serves programs that read keys from their standard error, as less does. They turn off
// line editing there, and leave the real terminal's input unread.
func (p *pseudoTerminal) passKeys() {
	p.mu.Lock()
	defer p.mu.Unlock()
	waitedBefore := p.keysWaiting
	p.keysWaiting = p.job != nil && p.copied != p.initial && p.copied.Lflag&unix.ICANON == 0 && p.job.hasInput()
	if waitedBefore && p.keysWaiting {
		p.keysWaiting = false
		_, _ = unix.Write(p.master, p.job.takeInput()) // if it is full, nobody reads them
	}
}

// close restores the real terminal's modes, in case the command was killed before it could.
func (p *pseudoTerminal) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setRealModes(p.initial)
	p.attached = false
	_ = unix.Close(p.master) // nothing is buffered
}
