//go:build !unix

package safefile

import (
	"io/fs"
	"os"
)

func openFile(path string) (*os.File, error) { return os.Open(path) }

// checkMode always succeeds, because file modes do not reflect access rights on this platform.
func checkMode(string, fs.FileMode, fs.FileMode) error { return nil }
