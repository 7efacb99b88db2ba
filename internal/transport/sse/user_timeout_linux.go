package sse

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// giveUpAfter has the kernel end the connection when the other side has not
// acknowledged anything for so long, or taken nothing (RFC 5482): who never sends
// is not missed otherwise for a quarter of an hour.
func setUserTimeout(conn net.Conn, timeout time.Duration) {
	tcp, ok := conn.(*net.TCPConn)
	if wrapper, isWrapped := conn.(interface{ TCPConn() (*net.TCPConn, bool) }); isWrapped {
		tcp, ok = wrapper.TCPConn()
	}
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	// It may fail: then the kernel's own patience holds.
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
	})
}
