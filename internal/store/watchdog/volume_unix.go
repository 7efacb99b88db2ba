//go:build unix

package watchdog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// volumeOf returns the device that dir is on, or would be created on. ok is false if that is
// unknown.
func volumeOf(dir string) (device uint64, ok bool) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return 0, false
	}
	for {
		info, err := os.Stat(dir)
		if err == nil {
			stat, ok := info.Sys().(*syscall.Stat_t)
			if !ok {
				return 0, false
			}
			return uint64(stat.Dev), true // Dev is int32 on some systems
		}
		parent := filepath.Dir(dir)
		if !errors.Is(err, fs.ErrNotExist) || parent == dir {
			return 0, false
		}
		dir = parent
	}
}
