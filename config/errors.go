package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/platform/redact"
)

// Error describes one problem in a configuration file.
type Error struct {
	File string // as given by the user
	Line int    // 1-based; 0 if unknown
	Text string // the problem and a suggested fix; never contains a secret
}

// Error implements error: "statuswire.conf:12: limits.subscriptions is 0: …".
func (e *Error) Error() string {
	file := redact.Value(e.File)
	text := redact.Message(e.Text)
	if e.Line < 1 {
		return fmt.Sprintf("%s: %s", file, text)
	}
	return fmt.Sprintf("%s:%d: %s", file, e.Line, text)
}

// problems collects errors so that they can be reported together.
type problems []*Error

func (p *problems) add(at position, format string, args ...any) {
	*p = append(*p, &Error{File: at.file, Line: at.line, Text: redact.Message(fmt.Sprintf(format, args...))})
}

// err joins the problems, sorted by file, line and text because they are found in map order. It
// returns nil if there are none.
func (p problems) err() error {
	slices.SortFunc(p, func(a, b *Error) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Text, b.Text))
	})
	joined := make([]error, len(p))
	for i, e := range p {
		joined[i] = e
	}
	return errors.Join(joined...)
}
