//go:build !linux

package sendqueue

import "syscall"

// boundUnsent leaves it to the kernel how much it takes.
func limitUnsent(syscall.RawConn) {}
