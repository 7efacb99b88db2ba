//go:build unix

package authcallout_test

import (
	"syscall"
	"time"
)

// processCPUTime returns the CPU time used by the process so far.
func processCPUTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
