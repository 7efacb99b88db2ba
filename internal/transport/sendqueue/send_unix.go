//go:build unix && !linux

package sendqueue

import "syscall"

// sendNonblocking writes as much of b as the kernel accepts. fd is in non-blocking mode.
func sendNonblocking(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }
