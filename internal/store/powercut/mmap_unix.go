//go:build unix

package powercut

import (
	"os"

	"golang.org/x/sys/unix"
)

// mapFile returns nil if the file system cannot map the file.
func mapFile(file *os.File, bytes int) []byte {
	mapped, _ := unix.Mmap(int(file.Fd()), 0, bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	return mapped
}

func unmapFile(mapped []byte) { _ = unix.Munmap(mapped) }
