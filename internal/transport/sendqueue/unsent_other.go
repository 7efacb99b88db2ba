//go:build !linux

package sendqueue

import "syscall"

// limitUnsent does nothing on this platform.
func limitUnsent(syscall.RawConn) {}
