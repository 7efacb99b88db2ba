package subprocess

import (
	"context"
	"errors"

	"golang.org/x/sys/windows"
)

// IsBrokenPipe reports whether a write failed because the reader has gone.
func IsBrokenPipe(err error) bool {
	return errors.Is(err, windows.ERROR_BROKEN_PIPE) || errors.Is(err, windows.ERROR_NO_DATA)
}

// WhileStdoutIsRead only derives a context: on Windows, it takes a write to notice that the reader
// has gone.
func WhileStdoutIsRead(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}
