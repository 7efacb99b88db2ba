// Package logtest captures log output that tests can read while it is being written.
package logtest

import (
	"bytes"
	"strings"
	"sync"
)

// Log is an io.Writer that collects log or process output. The zero value is ready to use. It
// is safe for concurrent use.
type Log struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

// Write appends p.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

// String returns everything written so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// Count returns the number of occurrences of text so far.
func (l *Log) Count(text string) int { return strings.Count(l.String(), text) }
