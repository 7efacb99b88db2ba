package follow

import (
	"bufio"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/worker/apiclient"
)

// The limits on text that waits for another part to finish its line.
const (
	maxWait         = time.Second
	maxWaitingBytes = 64 << 10
	maxWaitingItems = 256
)

// screen lays out lines, and text that streams under several labels at once. One label at a time
// has an unfinished line. The others wait, so that concurrent runs do not alternate word by word.
type screen struct {
	mu      sync.Mutex // guards everything against the timer
	out     *bufio.Writer
	open    string // label of the unfinished line
	waiting []labelled
	timer   *time.Timer // set while text is waiting
}

type labelled struct{ label, text string }

// line prints a complete line after all text so far. An empty one only finishes that text.
func (s *screen) line(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release(true)
	s.endLine()
	if text != "" {
		s.out.WriteString(text + "\n")
	}
}

// lineWhenFree prints a complete line, which waits like text if another line is unfinished.
func (s *screen) lineWhenFree(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, labelled{text: text + "\n"})
	s.release(len(s.waiting) > maxWaitingItems)
}

// stream continues the text of a label.
func (s *screen) stream(label, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if label == s.open {
		rest, later, finished := strings.Cut(text, "\n")
		s.out.WriteString(rest)
		if !finished {
			return
		}
		s.endLine()
		text = later
	}
	i := slices.IndexFunc(s.waiting, func(l labelled) bool { return l.label == label })
	if i < 0 {
		i = len(s.waiting)
		s.waiting = append(s.waiting, labelled{label: label})
	}
	s.waiting[i].text += text
	s.release(len(s.waiting[i].text) > maxWaitingBytes || len(s.waiting) > maxWaitingItems)
}

// release prints waiting text up to the first unfinished line, or all of it.
func (s *screen) release(all bool) {
	for ; len(s.waiting) > 0 && (all || s.open == ""); s.waiting = s.waiting[1:] {
		next := s.waiting[0]
		for line := range strings.Lines(next.text) {
			s.endLine()
			s.out.WriteString(next.label + line)
			if !strings.HasSuffix(line, "\n") {
				s.open = next.label
			}
		}
	}
	switch {
	case len(s.waiting) > 0 && s.timer == nil:
		s.timer = time.AfterFunc(maxWait, s.releaseOverdue)
	case len(s.waiting) == 0 && s.timer != nil:
		s.timer.Stop()
		s.timer = nil
	}
}

func (s *screen) releaseOverdue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release(true)
	_ = s.out.Flush() // the next flush returns the same error
}

func (s *screen) endLine() {
	if s.open != "" {
		s.out.WriteByte('\n')
		s.open = ""
	}
}

// flush returns the first error of any write.
func (s *screen) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.out.Flush(); err != nil {
		return apiclient.Permanent(err)
	}
	return nil
}
