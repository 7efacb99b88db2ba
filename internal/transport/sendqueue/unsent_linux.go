package sendqueue

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// unsentBytes is how much the kernel takes beside what is on its way to the browser. Left
// alone it takes up to 4 MiB for a browser that reads nothing (tcp_wmem), which no bound of
// ours sees: 50 connections of one user had 190 MB of the kernel's memory.
const maxUnsentBytes = 128 << 10

// boundUnsent has what the kernel does not take yet wait in the queue, and count there.
func limitUnsent(raw syscall.RawConn) {
	// It may fail, where the socket is no TCP connection: then the kernel's own bound holds.
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes)
	})
}
