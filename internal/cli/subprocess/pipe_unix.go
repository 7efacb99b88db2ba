//go:build unix

package subprocess

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// identifiesPipes is true if os.SameFile can tell pipes apart.
	identifiesPipes = true
	// maxPipeBytes is the largest capacity that an unprivileged process can give a pipe.
	maxPipeBytes = 1 << 20
	// linger is how long output is still copied after the command's exit, for helpers like tee.
	linger = 500 * time.Millisecond
)

// pipeControl lets other goroutines interrupt the pipe's read.
type pipeControl struct {
	turn    chan struct{} // holds a value during an interruption
	proceed chan bool     // received once the pipe is drained; false hands it over
}

func newPipeControl() pipeControl { return pipeControl{make(chan struct{}, 1), make(chan bool)} }

func (p *pipe) flush() { p.interrupt(true) }

func (p *pipe) finish() {
	pause.For(p.done, linger)
	p.interrupt(false)
	<-p.done
}

func (p *pipe) interrupt(proceed bool) {
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	_ = p.from.SetReadDeadline(time.Unix(1, 0)) // fails if the pipe is done
	select {
	case p.proceed <- proceed:
	case <-p.done:
	}
}

// handleReadError serves an interruption, and reports whether to keep reading.
func (p *pipe) handleReadError(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) || p.from.SetReadDeadline(time.Time{}) != nil || !p.drain() {
		return false
	}
	if <-p.proceed {
		return true
	}
	p.handedOver = true
	p.to.handOver(p.from, p.to.file)
	return false
}

// drain forwards what is in the pipe without waiting for more, and reports whether it is still open.
func (p *pipe) drain() bool {
	raw, err := p.from.SyscallConn()
	if err != nil {
		return false
	}
	var n int
	for total := 0; total < maxPipeBytes && !p.broken; total += n {
		controlErr := raw.Control(func(fd uintptr) { n, err = syscall.Read(int(fd), p.buffer) })
		if controlErr != nil || n <= 0 {
			return errors.Is(err, syscall.EAGAIN)
		}
		p.forward(n)
	}
	return !p.broken
}

// write writes all of data. Any process that shares the file can make it non-blocking at any time.
func write(to *os.File, data []byte) error {
	for {
		n, err := to.Write(data)
		if !errors.Is(err, syscall.EAGAIN) {
			return err
		}
		data = data[n:]
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(to.Fd()), Events: unix.POLLOUT}}, -1) // the next write has the error
	}
}
