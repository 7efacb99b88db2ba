//go:build unix

package datalock

import (
	"errors"
	"os"
	"strconv"
	"syscall"
)

func lockFile(file *os.File) error {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return errLocked
	}
	return err
}

// isLockedByThisProcess looks for the descriptor that holds the lock, which alone can take it again.
func isLockedByThisProcess(file os.FileInfo) bool {
	want := file.Sys().(*syscall.Stat_t)
	descriptors, _ := os.ReadDir("/dev/fd") // without it, the lock counts as another server's
	for _, entry := range descriptors {
		var open syscall.Stat_t
		fd, err := strconv.Atoi(entry.Name())
		if err != nil || syscall.Fstat(fd, &open) != nil {
			continue
		}
		if open.Dev == want.Dev && open.Ino == want.Ino && syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			return true
		}
	}
	return false
}
