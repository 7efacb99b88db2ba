package conffile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Place is a position in a file. The zero Place belongs to a built-in value.
type Location struct {
	File string
	Line int // from 1; 0 for the file as a whole
}

// Errorf returns an error at the place.
func (p Location) Errorf(format string, args ...any) *Error {
	return &Error{File: p.File, Line: p.Line, Text: fmt.Sprintf(format, args...)}
}

// Error is one fault in a configuration file.
type Error struct {
	File string // the name given in Options.Name, or the included file
	Line int    // from 1; 0 when the fault is that something is missing
	Text string // what is wrong and what to do
}

// Error is "nats.conf:12: unknown field "foo"".
func (e *Error) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %s", e.File, e.Text)
	}
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Text)
}

// Join returns the faults as one error, ordered by file and line, without duplicates.
// It is nil if there are none.
func Join(list []*Error) error {
	slices.SortStableFunc(list, func(a, b *Error) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line))
	})
	var errs []error
	seen := map[Error]bool{}
	for _, f := range list {
		if !seen[*f] {
			seen[*f] = true
			errs = append(errs, f)
		}
	}
	return errors.Join(errs...)
}
