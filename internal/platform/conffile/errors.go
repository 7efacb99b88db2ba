package conffile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Location is a position in a file. The zero Location marks a built-in value.
type Location struct {
	File string
	Line int // 1-based; 0 for the whole file
}

// Errorf returns an error at the location.
func (l Location) Errorf(format string, args ...any) *Error {
	return &Error{File: l.File, Line: l.Line, Text: fmt.Sprintf(format, args...)}
}

// Error is one problem in a configuration file.
type Error struct {
	File string // the name given in Options.Name, or the included file
	Line int    // 1-based; 0 if something is missing
	Text string // what is wrong and what to do
}

// Error returns text such as `nats.conf:12: unknown field "foo"`.
func (e *Error) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %s", e.File, e.Text)
	}
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Text)
}

// Join combines the errors, sorted by file and line and without duplicates. It returns nil if
// there are none.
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
