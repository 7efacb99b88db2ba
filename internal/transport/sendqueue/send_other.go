//go:build !unix

package sendqueue

import "syscall"

// sendNonblocking always returns EAGAIN. This platform has no non-blocking write, so everything
// is queued.
func sendNonblocking(uintptr, []byte) (int, error) { return 0, syscall.EAGAIN }
