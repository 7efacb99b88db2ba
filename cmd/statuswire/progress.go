package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/ops/backup"
)

// progress is a status line that is updated in place. It writes nothing unless the output is a
// terminal.
type progress struct {
	w          io.Writer
	width      int // length of the longest text so far
	lastUpdate time.Time
}

func newProgress(w io.Writer) *progress {
	if !isTerminalFile(w) {
		w = io.Discard
	}
	return &progress{w: w}
}

// show replaces the line, at most ten times a second.
func (p *progress) show(format string, args ...any) {
	if time.Since(p.lastUpdate) < 100*time.Millisecond {
		return
	}
	text := fmt.Sprintf(format, args...)
	p.width = max(p.width, len(text))
	p.lastUpdate = time.Now()
	fmt.Fprintf(p.w, "\r%-*s", p.width, text)
}

// clear erases the line before the result is printed.
func (p *progress) clear() {
	if p.width > 0 {
		fmt.Fprintf(p.w, "\r%s\r", strings.Repeat(" ", p.width))
	}
	p.width = 0
}

func (p *progress) backingUp(stream string, bytes int64) {
	p.show("backing up %s: %.1f MiB", printable(cmp.Or(stream, "streams")), float64(bytes)/(1<<20))
}

func (p *progress) restoring(total int64) backup.Progress {
	return func(stream string, bytes int64) {
		if stream != "" {
			p.show("restoring %s", printable(stream))
			return
		}
		p.show("uploading: %d%% of %.1f MiB", 100*bytes/max(total, 1), float64(total)/(1<<20))
	}
}
