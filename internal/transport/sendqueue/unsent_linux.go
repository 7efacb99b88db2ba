package sendqueue

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// maxUnsentBytes limits the unsent data in the kernel's socket buffer. By default the kernel
// buffers up to 4 MiB (tcp_wmem) for a client that does not read, outside the queue's limit: 50
// such connections use about 190 MB.
const maxUnsentBytes = 128 << 10

// limitUnsent limits the kernel's unsent data, so that the excess stays in the queue, where it
// is counted.
func limitUnsent(raw syscall.RawConn) {
	// This fails for non-TCP sockets, where the kernel's default applies.
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes)
	})
}
