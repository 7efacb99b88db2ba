package subprocess

import (
	"context"
	"errors"
	"os"

	"golang.org/x/sys/windows"
	"golang.org/x/term"
)

// IsBrokenPipe reports whether a write failed because the reader has gone.
func IsBrokenPipe(err error) bool {
	return errors.Is(err, windows.ERROR_BROKEN_PIPE) || errors.Is(err, windows.ERROR_NO_DATA)
}

// isDisplay reports whether file is a console.
func isDisplay(file *os.File) bool { return term.IsTerminal(int(file.Fd())) }

// WhileStdoutIsRead only derives a context: on Windows, it takes a write to notice that the reader
// has gone.
func WhileStdoutIsRead(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}
