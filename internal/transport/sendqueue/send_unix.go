//go:build unix && !linux

package sendqueue

import "syscall"

// sendNow gives the kernel what it takes of b at once; fd does not block.
func sendNonblocking(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }
