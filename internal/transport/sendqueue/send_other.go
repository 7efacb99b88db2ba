//go:build !unix

package sendqueue

import "syscall"

// sendNow takes nothing: there is no write that never waits, so everything goes
// through the queue.
func sendNonblocking(uintptr, []byte) (int, error) { return 0, syscall.EAGAIN }
