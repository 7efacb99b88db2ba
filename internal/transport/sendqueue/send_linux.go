package sendqueue

import (
	"syscall"
	"unsafe"
)

// sendNonblocking writes as much of b as the kernel accepts without blocking. It uses a raw
// system call to bypass the Go scheduler, which would otherwise keep taking the processor away
// from a fan-out that spends most of its time here.
func sendNonblocking(fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall6(syscall.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)),
		syscall.MSG_DONTWAIT|syscall.MSG_NOSIGNAL, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
