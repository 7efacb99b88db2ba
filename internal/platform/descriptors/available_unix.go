//go:build unix

package descriptors

import "syscall"

// Available returns the process's current limit on open descriptors. The Go runtime raises the
// soft limit to the hard limit at startup (package os, since Go 1.19), so this matches `ulimit
// -Hn`. If the limit cannot be read, it is treated as unlimited.
func Available() int {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return maxAvailable
	}
	// Cur is signed on some systems, where -1 means unlimited.
	if n := uint64(l.Cur); n < maxAvailable {
		return int(n)
	}
	return maxAvailable
}
