package logtest

import (
	"bytes"
	"os"
	"sync"
)

// Pipe collects the output of a child process. With a Log as its output, a line that the process
// wrote before a reply may still be on its way when the test has the reply. A Pipe waits for it.
type Pipe struct {
	// File is the process's standard output and standard error.
	File *os.File

	log     Log
	mu      sync.Mutex    // allows one barrier in the pipe at a time
	reached chan struct{} // receives for each barrier, and is closed after the last output
}

// barrier is a byte that the process must not write.
const barrier = "\x00"

// NewPipe returns a pipe that collects output until Close.
func NewPipe() (*Pipe, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &Pipe{File: w, reached: make(chan struct{}, 1)}
	go p.collect(r) // exits when the process and Close have closed their ends
	return p, nil
}

func (p *Pipe) collect(r *os.File) {
	defer close(p.reached)
	defer r.Close()
	buf := make([]byte, 32<<10)
	for {
		n, err := r.Read(buf)
		before, after, found := bytes.Cut(buf[:n], []byte(barrier))
		_, _ = p.log.Write(before) // cannot fail
		_, _ = p.log.Write(after)
		if found {
			p.reached <- struct{}{}
		}
		if err != nil {
			return
		}
	}
}

// String returns everything that the process had written when it was called.
func (p *Pipe) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, _ = p.File.WriteString(barrier) // fails only after Close, when reached is closed at the end of the output
	<-p.reached
	return p.log.String()
}

// Close waits until the process and its children have closed their output.
func (p *Pipe) Close() error {
	p.mu.Lock()
	err := p.File.Close()
	p.mu.Unlock()
	<-p.reached
	return err
}
