package subprocess

import (
	"io"
	"os"

	"golang.org/x/term"
)

// output is where an output stream of the command goes.
type output struct {
	file       *os.File
	isTerminal bool // the command writes to a pseudo-terminal
	isDisplay  bool // file only shows the output, so nothing is lost when it is closed
	// The functions below are optional.
	beforeWrite func()
	onError     func(error)             // gets the first error
	handOver    func(from, to *os.File) // keeps a pipe working after this process has exited
}

// columns returns the argument of Command.Copy.
func (o output) columns() func() int {
	if !o.isTerminal {
		return nil
	}
	fd := int(o.file.Fd())
	return func() int {
		columns, _, _ := term.GetSize(fd) // fails after a hangup
		return max(columns, 0)
	}
}

// pipe passes one output stream of the command on, and copies it.
type pipe struct {
	from   *os.File
	to     output
	copy   io.WriteCloser
	buffer []byte
	done   chan struct{}
	pipeControl

	// The fields below are valid once done is closed.
	broken     bool  // the reader has gone
	writeErr   error // the first other error
	handedOver bool
}

func startPipe(from *os.File, to output, copy io.WriteCloser) *pipe {
	p := &pipe{from: from, to: to, copy: copy, buffer: make([]byte, 64<<10), done: make(chan struct{}), pipeControl: newPipeControl()}
	go func() {
		defer close(p.done)
		defer copy.Close()
		defer from.Close() // if the reader has gone, the command's next write fails too
		for !p.broken {
			n, err := from.Read(p.buffer)
			p.forward(n)
			if err != nil && !p.handleReadError(err) {
				return
			}
		}
	}()
	return p
}

// forward writes the first n bytes of the buffer. The only error that a pipe can pass back is
// SIGPIPE, so after any other, such as a full disk, the command goes on.
func (p *pipe) forward(n int) {
	if n <= 0 {
		return
	}
	_, _ = p.copy.Write(p.buffer[:n]) // the copy must not affect the command
	if p.to.beforeWrite != nil {
		p.to.beforeWrite()
	}
	switch err := write(p.to.file, p.buffer[:n]); {
	case IsBrokenPipe(err):
		p.broken = true
	case err != nil && p.writeErr == nil && !p.to.isDisplay:
		p.writeErr = err
		if p.to.onError != nil {
			p.to.onError(err)
		}
	}
}
