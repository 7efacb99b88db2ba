//go:build unix

package safefile

import (
	"io/fs"
	"os"
	"syscall"
)

// openFile opens path without blocking on a named pipe, which readFile then rejects.
func openFile(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// checkMode returns an *InsecureModeError if mode has any of the bits set.
func checkMode(path string, mode, bits fs.FileMode) error {
	if mode.Perm()&bits == 0 {
		return nil
	}
	return &InsecureModeError{Path: path, Mode: mode.Perm(), Dir: mode.IsDir()}
}
