package subprocess

import (
	"io"
	"os"
)

// pipe passes one output stream of the command on, and copies it.
type pipe struct {
	from, to *os.File
	copy     io.WriteCloser
	buffer   []byte
	done     chan struct{}
	writeErr error // valid once done is closed
	pipeControl
}

func startPipe(from, to *os.File, copy io.WriteCloser) *pipe {
	p := &pipe{from: from, to: to, copy: copy, buffer: make([]byte, 64<<10), done: make(chan struct{}), pipeControl: newPipeControl()}
	go func() {
		defer close(p.done)
		defer copy.Close()
		defer from.Close() // after a write error, the command's next write fails too
		for p.writeErr == nil {
			n, err := from.Read(p.buffer)
			if p.forward(n); err != nil && !p.handleReadError(err) {
				return
			}
		}
	}()
	return p
}

// forward writes the first n bytes of the buffer.
func (p *pipe) forward(n int) {
	if n > 0 {
		_, _ = p.copy.Write(p.buffer[:n]) // the copy must not affect the command
		_, p.writeErr = p.to.Write(p.buffer[:n])
	}
}
